package module

// FieldNames returns the names of the type's fields. The VM's fast path finds a field by the identity of its name, so code in another
// library than the type's takes that path only if the names were interned before both were compiled.
func (t *Type) FieldNames() []string { return t.fields }
