#include "textflag.h"

// func enter(code unsafe.Pointer, stack *Value, data *uint64, steps int64, marking *bool) (exit int, left int64)
//
// The frame makes the assembler save BP. Go restores R14 and X15 after a call of an assembly function.
TEXT ·enter(SB), NOSPLIT, $8-56
	MOVQ $-1, AX
	MOVQ marking+32(FP), CX
	CMPB (CX), $0
	JNE  done
	MOVQ stack+8(FP), BX
	MOVQ data+16(FP), BP
	MOVQ steps+24(FP), R15
	MOVQ code+0(FP), AX
	CALL AX

done:
	MOVQ AX, exit+40(FP)
	MOVQ R15, left+48(FP)
	RET
