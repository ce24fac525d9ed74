package rdb

// This file records which modules' auxiliary data a FileReader has skipped. C modules keep data outside keys there.

import (
	"regexp"
	"slices"
)

// AuxSkipped is an auxiliary field with the Skipped types of the file's source, separated by commas.
const AuxSkipped = "evald-skipped"

// IndexType is the type under which RediSearch saves its indexes.
const IndexType = "ft_index0"

// maxSkipped keeps the list within the length of an auxiliary field.
const maxSkipped = 20

var typeName = regexp.MustCompile(`[\w-]{9}`)

// Skipped lists the module types whose auxiliary data was left out. All search modules count as IndexType.
type Skipped []string

// Add returns s with these types.
func (s Skipped) Add(types ...string) Skipped {
	for _, name := range types {
		if name == "Vk-Search" || name == "scdtype00" { // valkey-search, and the dictionaries of RediSearch
			name = IndexType
		}
		if len(s) < maxSkipped && !slices.Contains(s, name) {
			s = append(s, name)
		}
	}
	return s
}

// Warnings says for each type what is missing, and what to do.
func (s Skipped) Warnings() (list []string) {
	for _, name := range s {
		if name == IndexType {
			list = append(list, "search indexes are not copied: create them again with FT.CREATE")
		} else {
			list = append(list, "the data that the module of type "+name+" saves outside keys (aux_save) is not copied: move it into a key")
		}
	}
	return list
}

// Skipped returns what Next has left out so far.
func (f *FileReader) Skipped() Skipped {
	return slices.Clone(f.skipped).Add(typeName.FindAllString(f.aux[AuxSkipped], -1)...)
}
