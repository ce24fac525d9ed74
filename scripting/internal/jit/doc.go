// Package jit compiles hot Lua loops to amd64 machine code. A Program belongs to the goroutine that runs its Lua state.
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
// # Invariants
//
//  1. An instruction's guards precede its effects. At an exit, all variables, live temporaries, tables and the step count are what the
//     interpreter would have produced. Generated code raises no error: the interpreter repeats the instruction, and does.
//  2. Every load and store is dominated by the checks of its type and bounds.
//  3. Generated code calls nothing and allocates nothing. Every cycle in it counts steps, or is a lookup in one table or string.
//  4. It moves pointers without Go's write barriers, so it runs only while the collector is not marking. Marking cannot begin meanwhile:
//     that stops the world, and Go cannot stop a goroutine in generated code. No machine register outlives an exit.
//  5. A script's constants stay in a data block that is not executable. The code contains only register offsets and 5-bit shift counts.
//  6. Code is never writable and executable at once. A failure to compile or to map memory leaves the work to the interpreter.
//  7. It leaves a run's first write to an older table or upvalue to the VM's write barrier.
package jit
