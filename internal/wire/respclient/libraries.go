package respclient

// Libraries are the function libraries of a server. The type implements Node of the package scripts.
type Libraries struct{ Client *Client }

// Source returns the code of a library, or "" if none of that name is loaded.
func (l Libraries) Source(name string) (string, error) {
	list, err := l.Client.Do("FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE")
	for _, library := range list.Array() {
		if fields := Fields(library); fields["library_name"].String() == name { // the pattern ignores case
			return fields["library_code"].String(), nil
		}
	}
	return "", err
}

// Load sends FUNCTION LOAD.
func (l Libraries) Load(source string, replace bool) error {
	words := []string{"FUNCTION", "LOAD"}
	if replace {
		words = append(words, "REPLACE")
	}
	_, err := l.Client.Do(append(words, source)...)
	return err
}
