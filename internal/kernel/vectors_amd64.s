//go:build !purego

#include "textflag.h"

// In the loops, SI and DX point to the operands, DI to the destination, AX is the offset and CX the length.

#define BROADCAST(value, x, y) \
	MOVQ value, BX; \
	VMOVQ BX, x; \
	VPBROADCASTQ x, y

#define BITWISE(label, OP) \
label: \
	VMOVDQU (DX)(AX*1), Y0; \
	VMOVDQU 32(DX)(AX*1), Y1; \
	OP      (SI)(AX*1), Y0, Y0; \
	OP      32(SI)(AX*1), Y1, Y1; \
	VMOVDQU Y0, (DI)(AX*1); \
	VMOVDQU Y1, 32(DI)(AX*1); \
	ADDQ    $64, AX; \
	CMPQ    AX, CX; \
	JB      label; \
	VZEROUPPER; \
	RET

// func bitwiseAVX2(op bitOp, dst, a, b []byte)
TEXT ·bitwiseAVX2(SB), NOSPLIT, $0-80
	MOVQ     op+0(FP), BX
	MOVQ     dst_base+8(FP), DI
	MOVQ     dst_len+16(FP), CX
	MOVQ     a_base+32(FP), SI
	MOVQ     b_base+56(FP), DX
	XORQ     AX, AX
	CMPQ     BX, $1
	JB       and
	JE       or
	CMPQ     BX, $3
	JB       xor
	JE       andnot
	VPCMPEQB Y2, Y2, Y2

not:
	VPXOR   (SI)(AX*1), Y2, Y0
	VMOVDQU Y0, (DI)(AX*1)
	ADDQ    $32, AX
	CMPQ    AX, CX
	JB      not
	VZEROUPPER
	RET

	BITWISE(and, VPAND)
	BITWISE(or, VPOR)
	BITWISE(xor, VPXOR)
	BITWISE(andnot, VPANDN)

// The number of bits in each value of a nibble.
DATA nibbleBits<>+0(SB)/8, $0x0302020102010100
DATA nibbleBits<>+8(SB)/8, $0x0403030203020201
GLOBL nibbleBits<>(SB), RODATA|NOPTR, $16

// BYTEBITS leaves in y the number of bits in each byte of a vector.
#define BYTEBITS(offset, y) \
	VMOVDQU offset(SI), y; \
	VPSRLW  $4, y, Y4; \
	VPAND   Y6, y, y; \
	VPAND   Y6, Y4, Y4; \
	VPSHUFB y, Y7, y; \
	VPSHUFB Y4, Y7, Y4; \
	VPADDB  Y4, y, y

// ADDQUADS leaves in AX the sum of the four integers in Y0.
#define ADDQUADS \
	VEXTRACTI128 $1, Y0, X1; \
	VPADDQ       X1, X0, X0; \
	VPSRLDQ      $8, X0, X1; \
	VPADDQ       X1, X0, X0; \
	VMOVQ        X0, AX

// func popCountAVX2(b []byte) int
TEXT ·popCountAVX2(SB), NOSPLIT, $0-32
	MOVQ           b_base+0(FP), SI
	MOVQ           b_len+8(FP), CX
	VBROADCASTI128 nibbleBits<>(SB), Y7
	BROADCAST($0x0f0f0f0f0f0f0f0f, X6, Y6)
	VPXOR          Y5, Y5, Y5
	VPXOR          Y0, Y0, Y0

loop:
	BYTEBITS(0, Y1)
	BYTEBITS(32, Y2)
	BYTEBITS(64, Y3)
	BYTEBITS(96, Y8)
	VPADDB  Y2, Y1, Y1
	VPADDB  Y8, Y3, Y3
	VPADDB  Y3, Y1, Y1
	VPSADBW Y5, Y1, Y1
	VPADDQ  Y1, Y0, Y0
	ADDQ    $128, SI
	SUBQ    $128, CX
	JA      loop
	ADDQUADS
	MOVQ    AX, ret+24(FP)
	VZEROUPPER
	RET

// Spreads groups of three bytes to four. The upper half is loaded from byte 8 of 24, so that nothing is read beyond them.
DATA spread<>+0(SB)/8, $0x8005040380020100
DATA spread<>+8(SB)/8, $0x800b0a0980080706
DATA spread<>+16(SB)/8, $0x8009080780060504
DATA spread<>+24(SB)/8, $0x800f0e0d800c0b0a
GLOBL spread<>(SB), RODATA|NOPTR, $32

// func mergeAVX2(registers, packed []byte)
TEXT ·mergeAVX2(SB), NOSPLIT, $0-48
	MOVQ    registers_base+0(FP), DI
	MOVQ    registers_len+8(FP), CX
	MOVQ    packed_base+24(FP), SI
	VMOVDQU spread<>(SB), Y8
	BROADCAST($0x0000003f0000003f, X4, Y4)
	VPSLLD  $8, Y4, Y5
	VPSLLD  $16, Y4, Y6
	VPSLLD  $24, Y4, Y7

loop:
	VMOVDQU     (SI), X0
	VINSERTI128 $1, 8(SI), Y0, Y0
	VPSHUFB     Y8, Y0, Y0
	VPSLLD      $2, Y0, Y1
	VPSLLD      $4, Y0, Y2
	VPSLLD      $6, Y0, Y3
	VPAND       Y4, Y0, Y0
	VPAND       Y5, Y1, Y1
	VPAND       Y6, Y2, Y2
	VPAND       Y7, Y3, Y3
	VPOR        Y1, Y0, Y0
	VPOR        Y3, Y2, Y2
	VPOR        Y2, Y0, Y0
	VPMAXUB     (DI), Y0, Y0
	VMOVDQU     Y0, (DI)
	ADDQ        $24, SI
	ADDQ        $32, DI
	SUBQ        $32, CX
	JA          loop
	VZEROUPPER
	RET

// Drops every fourth byte.
DATA squeeze<>+0(SB)/8, $0x0908060504020100
DATA squeeze<>+8(SB)/8, $0x808080800e0d0c0a
GLOBL squeeze<>(SB), RODATA|NOPTR, $16

// func packAVX2(packed, registers []byte)
TEXT ·packAVX2(SB), NOSPLIT, $0-48
	MOVQ           packed_base+0(FP), DI
	MOVQ           registers_base+24(FP), SI
	MOVQ           registers_len+32(FP), CX
	VBROADCASTI128 squeeze<>(SB), Y7
	BROADCAST($0x3f3f3f3f3f3f3f3f, X4, Y4)
	BROADCAST($0x4001400140014001, X5, Y5) // a + b<<6
	BROADCAST($0x1000000110000001, X6, Y6) // a + b<<12

loop:
	VPAND        (SI), Y4, Y0
	VPMADDUBSW   Y5, Y0, Y0
	VPMADDWD     Y6, Y0, Y0
	VPSHUFB      Y7, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VMOVDQU      X0, (DI)
	VMOVQ        X1, 12(DI)
	VPEXTRD      $2, X1, 20(DI)
	ADDQ         $32, SI
	ADDQ         $24, DI
	SUBQ         $32, CX
	JA           loop
	VZEROUPPER
	RET

#define COUNT(value, count) \
	VPCMPEQB value, Y14, Y15; \
	VPSUBB   Y15, count, count

#define TOTAL(count, offset) \
	VPSADBW Y14, count, count; \
	VMOVDQU count, offset(DI)

// func countSevenAVX2(counts *[7][4]int, registers []byte, base int)
TEXT ·countSevenAVX2(SB), NOSPLIT, $0-40
	MOVQ         counts+0(FP), DI
	MOVQ         registers_base+8(FP), SI
	MOVQ         registers_len+16(FP), CX
	MOVQ         base+32(FP), BX
	VZEROALL
	VMOVQ        BX, X7
	VPBROADCASTB X7, Y7
	VPCMPEQB     Y14, Y14, Y14
	VPSUBB       Y14, Y7, Y8
	VPSUBB       Y14, Y8, Y9
	VPSUBB       Y14, Y9, Y10
	VPSUBB       Y14, Y10, Y11
	VPSUBB       Y14, Y11, Y12
	VPSUBB       Y14, Y12, Y13

loop:
	VMOVDQU (SI), Y14
	COUNT(Y7, Y0)
	COUNT(Y8, Y1)
	COUNT(Y9, Y2)
	COUNT(Y10, Y3)
	COUNT(Y11, Y4)
	COUNT(Y12, Y5)
	COUNT(Y13, Y6)
	ADDQ    $32, SI
	SUBQ    $32, CX
	JA      loop
	VPXOR   Y14, Y14, Y14
	TOTAL(Y0, 0)
	TOTAL(Y1, 32)
	TOTAL(Y2, 64)
	TOTAL(Y3, 96)
	TOTAL(Y4, 128)
	TOTAL(Y5, 160)
	TOTAL(Y6, 192)
	VZEROUPPER
	RET

// Each of these adds the terms of one vector to four or eight lanes.
#define FIRST64(offset, lanes) \
	VADDPD offset(SI), lanes, lanes

#define PRODUCT64(offset, lanes) \
	VMOVUPD offset(SI), Y4; \
	VMULPD  offset(DX), Y4, Y4; \
	VADDPD  Y4, lanes, lanes

#define DISTANCE64(offset, lanes) \
	VMOVUPD offset(SI), Y4; \
	VSUBPD  offset(DX), Y4, Y4; \
	VMULPD  Y4, Y4, Y4; \
	VADDPD  Y4, lanes, lanes

#define PRODUCT32(offset, lanes) \
	VMOVUPS offset(SI), Y4; \
	VMULPS  offset(DX), Y4, Y4; \
	VADDPS  Y4, lanes, lanes

#define DISTANCE32(offset, lanes) \
	VMOVUPS offset(SI), Y4; \
	VSUBPS  offset(DX), Y4, Y4; \
	VMULPS  Y4, Y4, Y4; \
	VADDPS  Y4, lanes, lanes

// SUM adds whole blocks and then single vectors, in the order of sumPortable, and continues at fold.
#define SUM(blocks, vectors, TERM) \
blocks: \
	CMPQ CX, $128; \
	JB   vectors; \
	TERM(0, Y0); \
	TERM(32, Y1); \
	TERM(64, Y2); \
	TERM(96, Y3); \
	ADDQ $128, SI; \
	ADDQ $128, DX; \
	SUBQ $128, CX; \
	JMP  blocks; \
vectors: \
	TESTQ CX, CX; \
	JZ   fold; \
	TERM(0, Y0); \
	ADDQ $32, SI; \
	ADDQ $32, DX; \
	SUBQ $32, CX; \
	JMP  vectors

#define CLEARLANES \
	VPXOR Y0, Y0, Y0; \
	VPXOR Y1, Y1, Y1; \
	VPXOR Y2, Y2, Y2; \
	VPXOR Y3, Y3, Y3

// func sum64AVX2(t term, a, b []byte) float64
TEXT ·sum64AVX2(SB), NOSPLIT, $0-64
	MOVQ t+0(FP), BX
	MOVQ a_base+8(FP), SI
	MOVQ a_len+16(FP), CX
	MOVQ b_base+32(FP), DX
	CLEARLANES
	CMPQ BX, $1
	JE   products
	JA   distances
	SUM(firsts, lastFirsts, FIRST64)
	SUM(products, lastProducts, PRODUCT64)
	SUM(distances, lastDistances, DISTANCE64)

fold:
	VADDPD       Y2, Y0, Y0
	VADDPD       Y3, Y1, Y1
	VADDPD       Y1, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPD       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VADDSD       X1, X0, X0
	VZEROUPPER
	MOVSD        X0, ret+56(FP)
	RET

// func sum32AVX2(t term, a, b []byte) float32
TEXT ·sum32AVX2(SB), NOSPLIT, $0-60
	MOVQ t+0(FP), BX
	MOVQ a_base+8(FP), SI
	MOVQ a_len+16(FP), CX
	MOVQ b_base+32(FP), DX
	CLEARLANES
	CMPQ BX, $1
	JA   distances
	SUM(products, lastProducts, PRODUCT32)
	SUM(distances, lastDistances, DISTANCE32)

fold:
	VADDPS       Y2, Y0, Y0
	VADDPS       Y3, Y1, Y1
	VADDPS       Y1, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPS       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VADDPS       X1, X0, X0
	VPSRLDQ      $4, X0, X1
	VADDSS       X1, X0, X0
	VZEROUPPER
	MOVSS        X0, ret+56(FP)
	RET

// FOLD reduces the eight numbers in ya and yb to the lowest of xa. It overwrites yb.
#define FOLD(OP, ya, xa, yb, xb) \
	OP(yb, ya); \
	VEXTRACTI128 $1, ya, xb; \
	OP(yb, ya); \
	VPSRLDQ      $8, xa, xb; \
	OP(yb, ya)

// If x is NaN, these instructions keep best.
#define MINFLOAT(x, best) VMINPD best, x, best
#define MAXFLOAT(x, best) VMAXPD best, x, best

#define MININT(x, best) \
	VPCMPGTQ  x, best, Y6; \
	VBLENDVPD Y6, x, best, best

#define MAXINT(x, best) \
	VPCMPGTQ  best, x, Y6; \
	VBLENDVPD Y6, x, best, best

// MINMAX starts from the bounds in Y0 and Y2, and leaves the new ones in X0 and X2.
#define MINMAX(MIN, MAX) \
	VMOVDQU Y0, Y1; \
	VMOVDQU Y2, Y3; \
loop: \
	VMOVDQU (SI), Y4; \
	VMOVDQU 32(SI), Y5; \
	MIN(Y4, Y0); \
	MIN(Y5, Y1); \
	MAX(Y4, Y2); \
	MAX(Y5, Y3); \
	ADDQ    $64, SI; \
	SUBQ    $64, CX; \
	JA      loop; \
	FOLD(MIN, Y0, X0, Y1, X1); \
	FOLD(MAX, Y2, X2, Y3, X3); \
	VZEROUPPER

// func minMaxFloatAVX2(a []byte, lo, hi float64) (newLo, newHi float64)
TEXT ·minMaxFloatAVX2(SB), NOSPLIT, $0-56
	MOVQ  a_base+0(FP), SI
	MOVQ  a_len+8(FP), CX
	BROADCAST(lo+24(FP), X0, Y0)
	BROADCAST(hi+32(FP), X2, Y2)
	MINMAX(MINFLOAT, MAXFLOAT)
	MOVSD X0, newLo+40(FP)
	MOVSD X2, newHi+48(FP)
	RET

// func minMaxIntAVX2(a []byte, lo, hi int64) (newLo, newHi int64)
TEXT ·minMaxIntAVX2(SB), NOSPLIT, $0-56
	MOVQ a_base+0(FP), SI
	MOVQ a_len+8(FP), CX
	BROADCAST(lo+24(FP), X0, Y0)
	BROADCAST(hi+32(FP), X2, Y2)
	MINMAX(MININT, MAXINT)
	MOVQ X0, newLo+40(FP)
	MOVQ X2, newHi+48(FP)
	RET

// func sumIntAVX2(a []byte) int64
TEXT ·sumIntAVX2(SB), NOSPLIT, $0-32
	MOVQ a_base+0(FP), SI
	MOVQ a_len+8(FP), CX
	CLEARLANES

loop:
	VPADDQ (SI), Y0, Y0
	VPADDQ 32(SI), Y1, Y1
	ADDQ   $64, SI
	SUBQ   $64, CX
	JA     loop
	VPADDQ Y1, Y0, Y0
	ADDQUADS
	MOVQ   AX, ret+24(FP)
	VZEROUPPER
	RET

#define FOLDCRC(offset, x) \
	VPCLMULQDQ $0x00, X4, x, X5; \
	VPCLMULQDQ $0x11, X4, x, x; \
	VPXOR      offset(SI), X5, X5; \
	VPXOR      X5, x, x

// func foldAVX2(folded *[64]byte, crc uint64, b []byte, powers *[2]uint64)
TEXT ·foldAVX2(SB), NOSPLIT, $0-48
	MOVQ    folded+0(FP), DI
	MOVQ    crc+8(FP), AX
	MOVQ    b_base+16(FP), SI
	MOVQ    b_len+24(FP), CX
	MOVQ    powers+40(FP), BX
	VMOVDQU (BX), X4
	VMOVQ   AX, X0
	VPXOR   (SI), X0, X0
	VMOVDQU 16(SI), X1
	VMOVDQU 32(SI), X2
	VMOVDQU 48(SI), X3
	JMP     next

loop:
	FOLDCRC(0, X0)
	FOLDCRC(16, X1)
	FOLDCRC(32, X2)
	FOLDCRC(48, X3)

next:
	ADDQ    $64, SI
	SUBQ    $64, CX
	JA      loop
	VMOVDQU X0, (DI)
	VMOVDQU X1, 16(DI)
	VMOVDQU X2, 32(DI)
	VMOVDQU X3, 48(DI)
	RET

// VPMADDUBSW multiplies unsigned by signed bytes, so the sign of a moves to b. Two products of at most 127*127 fit its 16 bits.
// func dotInt8AVX2(a, b []byte) int
TEXT ·dotInt8AVX2(SB), NOSPLIT, $0-56
	MOVQ     a_base+0(FP), SI
	MOVQ     a_len+8(FP), CX
	MOVQ     b_base+24(FP), DI
	VPXOR    Y0, Y0, Y0
	VPCMPEQW Y4, Y4, Y4
	VPSRLW   $15, Y4, Y4

loop:
	VMOVDQU    (SI), Y1
	VMOVDQU    (DI), Y2
	VPSIGNB    Y1, Y2, Y2
	VPABSB     Y1, Y1
	VPMADDUBSW Y2, Y1, Y1
	VPMADDWD   Y4, Y1, Y1
	VPADDD     Y1, Y0, Y0
	ADDQ       $32, SI
	ADDQ       $32, DI
	SUBQ       $32, CX
	JA         loop
	VEXTRACTI128 $1, Y0, X1
	VPADDD     X1, X0, X0
	VPSHUFD    $0x4e, X0, X1
	VPADDD     X1, X0, X0
	VPSHUFD    $0xb1, X0, X1
	VPADDD     X1, X0, X0
	VMOVD      X0, AX
	MOVLQSX    AX, AX
	MOVQ       AX, ret+48(FP)
	VZEROUPPER
	RET

// func Prefetch(b []byte)
TEXT ·Prefetch(SB), NOSPLIT, $0-24
	MOVQ b_base+0(FP), SI
	MOVQ b_len+8(FP), CX

loop:
	PREFETCHT0 (SI)
	ADDQ       $64, SI
	SUBQ       $64, CX
	JG         loop
	RET
