#include "go_asm.h"
#include "textflag.h"

// func enter(p *Program, e Entry, stack *Value, steps *int64) (exit *Exit, used int)
//
// The frame makes the assembler save BP. Go restores R14 and X15 after a call of an assembly function.
TEXT ·enter(SB), NOSPLIT, $8-48
	MOVQ ·marking(SB), CX
	CMPB (CX), $0
	JNE  refuse
	MOVQ p+0(FP), DX
	MOVQ Program_runnable(DX), AX
	TESTQ AX, AX
	JEQ  refuse
	MOVL e+8(FP), CX
	ADDQ CX, AX
	MOVQ Program_data(DX), BP
	MOVQ stack+16(FP), BX
	MOVQ steps+24(FP), CX
	MOVQ $const_maxSteps, R15
	CMPQ (CX), R15
	CMOVQLT (CX), R15
	MOVQ R15, used+40(FP)
	CALL AX
	MOVQ AX, exit+32(FP)
	MOVQ used+40(FP), DX
	SUBQ R15, DX
	MOVQ DX, used+40(FP)
	MOVQ steps+24(FP), CX
	SUBQ DX, (CX)
	RET

refuse:
	MOVQ $0, exit+32(FP)
	MOVQ $0, used+40(FP)
	RET
