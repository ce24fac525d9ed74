redis.call('FT.SEARCH', 'items', '@tag:{a | b} -@n:[1 (5] tea*') --> redis: FT.SEARCH
redis.call('FT.SEARCH', 'items', '@n:[$low $high]', unpack(ARGV))
redis.call('FT.SEARCH', 'items', '@tag:{a') --> command: Syntax error at offset 7
redis.call('FT.SEARCH', 'items') --> command: wrong number of arguments
redis.call('FT.CREATE', 'items', 'SCHEMA', 'n', ARGV[1]) --> redis: FT.CREATE
redis.call('FT.CREATE', 'items', 'SCHEMA', 'n', 'NUMBER') --> command: NUMBER
