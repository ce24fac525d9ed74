// Package command defines what a command is (Spec, Table, Ctx, Reply), the one way to run one (Check,
// Call), and every data command, one file per family.
//
// A command is declared once, in the Spec beside its handler. COMMAND, COMMAND DOCS, ACL categories, key
// extraction, script permission and the refusals of Check all derive from it.
//
// Commands that collect or sort elements share a reusable list (items.go) and a radix sort (engine/order). Loops over long byte strings run
// in steps of 64 KB, with AVX2 where the CPU has it (internal/kernel).
package command
