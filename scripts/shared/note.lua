-- A stored number can carry a note: more numbers, after a zero byte. Lua's tonumber stops at that byte, so the functions
-- of earlier releases read the number and ignore the note. If they write the number, the note is gone.

local function with_note(number, ...)
  return string.format('%.0f', number) .. '\0' .. string.format(string.rep('%.0f ', select('#', ...)), ...)
end

-- note_of returns the numbers of a value's note; none if it has no note.
local function note_of(value)
  local note, from = {}, value and string.find(value, '\0', 1, true)
  if from then
    for word in string.gmatch(string.sub(value, from + 1), '%d+') do
      note[#note + 1] = tonumber(word)
    end
  end
  return note
end
