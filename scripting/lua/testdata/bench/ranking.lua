-- Sorts records with a comparator.
local rows = {}
for i = 1, 500 do rows[i] = {id = i, score = i * 7919 % 1009} end
table.sort(rows, function(a, b) return a.score > b.score end)
return rows[1].id
