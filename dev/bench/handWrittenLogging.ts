import { ACCESS_LOG_PORT } from "../../core/tiers/balancer/plan/accessLog.ts";

/** Frontend lines that send the access log's fields to its writer, as an operator would write them by hand. */
export const HAND_WRITTEN_LOGGING = `    log 127.0.0.1:${ACCESS_LOG_PORT} len 4096 format raw local0
    unique-id-format %[uuid]
    unique-id-header X-Request-ID
    capture request header Host len 255
    capture request header Referer len 1024
    capture request header User-Agent len 512
    log-format "%Ts%ms\\t%ST %ci %{+Q,+E}r %B %Ta %b %s %ts %ID %{+Q,+E}hrl"
`;
