encryptionsalt: v1:55g0Reh1ZGo=:v1:ymZCEXRr0HOM83EP:+/U1aJsBmMwKUv2fiZ1OI8xKfuLDjA==
