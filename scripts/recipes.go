package scripts

// This file has the recipes: short scripts on plain keys, to read and to copy into an application.

import (
	"crypto/sha1"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

//go:embed recipes/*.lua
var recipeFiles embed.FS

// Recipes returns the recipes, sorted by name. Their Library is "recipes", but no server has them until they are loaded, and their keys
// are not those of the bundled functions. Purpose is the first line of the script.
func Recipes() []Function {
	files, _ := fs.Glob(recipeFiles, "recipes/*.lua") // they are embedded, and TestRecipes has read them
	var list []Function
	for _, file := range files {
		data, _ := recipeFiles.ReadFile(file)
		header, _ := splitHeader(string(data))
		comments := strings.Split(strings.ReplaceAll(header, "-- ", ""), "\n")
		f := Function{Pattern: ParseComment(comments, 1)[0].Pattern, Script: string(data), SHA1: fmt.Sprintf("%x", sha1.Sum(data))}
		f.Name, f.Purpose, f.File, f.Library = strings.TrimSuffix(path.Base(file), ".lua"), comments[0], file, "recipes"
		list = append(list, f)
	}
	return list
}
