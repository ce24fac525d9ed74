// Package jit compiles hot Lua loops and callbacks to amd64 machine code. A Program belongs to the goroutine that runs its Lua state.
//
// # Traces
//
// The compiler follows one path through the bytecode, a trace, and inlines calls of Lua functions. It evaluates the path on the
// current values as it goes. These samples choose the types to specialize for, and the direction of each branch. They are only
// hints: the code checks every assumption with a guard.
//
// A failed guard, a branch in the other direction and an unsupported instruction all lead to an exit. An exit writes the values in
// machine registers back to the Lua stack, and returns to Go. If it is taken again, the compiler starts a new trace there, with new
// samples, and redirects the exit's jumps to it. So an addition that overflows gets a floating-point alternative, and an index that
// misses the array part gets a hash lookup.
//
// Where paths merge, the compiler records the types and locations of all values as a version of that instruction. A later trace ends by
// jumping to a version that fits. This is lazy basic block versioning (Chevalier-Boisvert and Feeley, 2015): a loop's types are
// checked once, on the way into its header.
//
// Where Go has carried out an instruction, the code continues with a version that still knows the types of the other values.
//
// # Callbacks
//
// A closure that the host calls often gets a program of its own, which begins at its first instruction. There the closure is a constant,
// and so are its upvalues that no function assigns, the fields of read-only tables among them, and the functions that these hold.
//
// # Invariants
//
//  1. An instruction's guards precede its effects. At an exit, all variables, live temporaries, tables and the step count are what the
//     interpreter would have produced. Generated code raises no error: the interpreter repeats the instruction, and does.
//  2. Every load and store is dominated by the checks of its type and bounds.
//  3. Generated code calls only leaves (leaf.go), and allocates nothing. Every cycle in it counts steps, is a lookup in one
//     table or string, or follows an exit.
//  4. It moves pointers without Go's write barriers, so it runs only while the collector is not marking. Marking cannot begin meanwhile:
//     that stops the world, and Go cannot stop a goroutine in generated code. Every entry checks that. At an exit all values are on
//     the Lua stack, and only the retry of an access to a view takes any from elsewhere.
//  5. A script's constants stay in a data block that is not executable. The code contains only register offsets, 5-bit shift counts
//     and the addresses of its exits.
//  6. Code is never writable and executable at once. A failure to compile or to map memory leaves the work to the interpreter.
//  7. It leaves a run's first write to an older table or upvalue to the VM's write barrier.
//  8. It changes a stored value only through a view that allows it, and adds the previous bytes to the journal if the view asks for that.
package jit
