#include "textflag.h"

// func enter(code *byte, stack *Value, data *uint64, marking *bool) int
//
// The frame makes the assembler save BP. Go restores R14 and X15 after a call of an assembly function.
TEXT ·enter(SB), NOSPLIT, $8-40
	MOVQ $-1, AX
	MOVQ marking+24(FP), CX
	CMPB (CX), $0
	JNE  done
	MOVQ code+0(FP), AX
	MOVQ stack+8(FP), BX
	MOVQ data+16(FP), BP
	MOVQ (BP), R15
	CALL AX
	MOVQ R15, (BP)

done:
	MOVQ AX, ret+32(FP)
	RET
