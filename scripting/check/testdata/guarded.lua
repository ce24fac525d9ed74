local token = ARGV[1]
if redis.crypto then token = redis.crypto.sha256(token) end
return redis.base64.encode(token) --> redis: redis.base64
