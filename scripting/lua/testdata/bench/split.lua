-- Splits a list of name=value pairs.
local text, n = string.rep('user=ann,role=admin,ttl=3600,', 100), 0
for field in string.gmatch(text, '[^,]+') do n = n + #field end
for name, value in text:gmatch('(%w+)=(%w+)') do n = n + #name + #value end
return n
