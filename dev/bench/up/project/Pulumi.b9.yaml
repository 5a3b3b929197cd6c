encryptionsalt: v1:tcGR/MEEmL0=:v1:E9JjxFr1fgDca6Ak:eYecDiFnZUJJohYDXceGL6fbm8sh9g==
