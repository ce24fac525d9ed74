-- Scans CSV text byte by byte: signed integers and quoted fields.

local lines = {}
for i = 1, 2000 do lines[i] = string.format('%d,"item %d, boxed",%d\n', i, random(9999), random(200000) - 100000) end
local text = table.concat(lines)
local QUOTE, COMMA, NEWLINE, MINUS, ZERO, NINE = string.byte('",\n-09', 1, -1)

return function()
  local sum, fields, number, sign, quoted = 0, 0, 0, 1, false
  for i = 1, #text do
    local c = text:byte(i)
    if c == QUOTE then
      quoted = not quoted
    elseif not quoted then
      if c >= ZERO and c <= NINE then
        number = number * 10 + c - ZERO
      elseif c == MINUS then
        sign = -1
      elseif c == COMMA or c == NEWLINE then
        sum, fields, number, sign = sum + sign * number, fields + 1, 0, 1
      end
    end
  end
  return sum + fields
end
