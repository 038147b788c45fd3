#include "go_asm.h"
#include "textflag.h"

// In both kernels DI is where results go, R8 the *packed, CX the number of a block and DX the end of these.

// BLOCK goes to done at the end or at a block that is too wide. Else it leaves the block's width in BX, its
// bytes at SI, its base in AX, and the lanes of its width in Y12, Y13 and Y14.
#define BLOCK \
	CMPQ    CX, DX                      \
	JGE     done                        \
	MOVQ    packed_widths(R8), AX       \
	MOVBQZX (AX)(CX*1), BX              \
	CMPQ    BX, $const_simdWidth        \
	JGT     done                        \
	IMUL3Q  $lanes__size, BX, AX        \
	LEAQ    ·lanesOf(SB), SI            \
	VMOVDQU lanes_bytes(SI)(AX*1), Y12  \
	VMOVDQU lanes_shifts(SI)(AX*1), Y13 \
	VMOVDQU lanes_masks(SI)(AX*1), Y14  \
	MOVQ    packed_starts(R8), AX       \
	MOVL    (AX)(CX*4), SI              \
	ADDQ    packed_blocks(R8), SI       \
	MOVQ    packed_size(R8), AX         \
	IMULQ   CX, AX                      \
	ADDQ    packed_bases(R8), AX        \
	MOVQ    (AX), AX                    \
	ANDQ    packed_baseMask(R8), AX

// EIGHT unpacks the next eight values. What it reads beyond the last block is the chunk's Padding.
#define EIGHT(y) \
	VBROADCASTI128 (SI), y   \
	VPSHUFB        Y12, y, y \
	VPSRLVD        Y13, y, y \
	VPAND          Y14, y, y \
	ADDQ           BX, SI

// TOTAL adds the sum of the i-th eight, and their bases, to the total in R9.
#define TOTAL(i) \
	MOVL (4*i)(SP), R10 \
	ADDQ AX, R10        \
	ADDQ R10, R9        \
	MOVQ R9, (8*i+8)(DI)

// func simdTotals(dst *uint64, p *packed, from, to int) int
TEXT ·simdTotals(SB), NOSPLIT, $32-40
	MOVQ dst+0(FP), DI
	MOVQ p+8(FP), R8
	MOVQ from+16(FP), CX
	MOVQ to+24(FP), DX
	MOVQ (DI), R9

next:
	BLOCK
	EIGHT(Y0)
	EIGHT(Y1)
	EIGHT(Y2)
	EIGHT(Y3)
	EIGHT(Y4)
	EIGHT(Y5)
	EIGHT(Y6)
	EIGHT(Y7)

	// Neighbours are added until each half of Y0 has half of the first four sums, and of Y4 of the others.
	VPHADDD    Y1, Y0, Y0
	VPHADDD    Y3, Y2, Y2
	VPHADDD    Y5, Y4, Y4
	VPHADDD    Y7, Y6, Y6
	VPHADDD    Y2, Y0, Y0
	VPHADDD    Y6, Y4, Y4
	VPERM2I128 $0x21, Y4, Y0, Y1
	VPBLENDD   $0xf0, Y4, Y0, Y0
	VPADDD     Y1, Y0, Y0
	VMOVDQU    Y0, (SP)

	SHLQ $3, AX
	TOTAL(0)
	TOTAL(1)
	TOTAL(2)
	TOTAL(3)
	TOTAL(4)
	TOTAL(5)
	TOTAL(6)
	TOTAL(7)
	ADDQ $64, DI
	INCQ CX
	JMP  next

done:
	VZEROUPPER
	MOVQ CX, ret+32(FP)
	RET

// func simdFloats(dst *float64, p *packed, from, to int, least, step int64, unit float64) int
TEXT ·simdFloats(SB), NOSPLIT, $0-64
	MOVQ         dst+0(FP), DI
	MOVQ         p+8(FP), R8
	MOVQ         from+16(FP), CX
	MOVQ         to+24(FP), DX
	VXORPD       X11, X11, X11
	VCVTSI2SDQ   step+40(FP), X11, X9
	VBROADCASTSD X9, Y9
	VBROADCASTSD unit+48(FP), Y10
	VMOVQ        X10, R10
	MOVQ         $0x3ff0000000000000, R11 // 1.0

next:
	BLOCK
	IMULQ        step+40(FP), AX
	ADDQ         least+32(FP), AX
	VCVTSI2SDQ   AX, X11, X8
	VBROADCASTSD X8, Y8
	LEAQ         512(DI), R9

eight:
	EIGHT(Y0)
	VEXTRACTI128 $1, Y0, X1
	VCVTDQ2PD    X0, Y0
	VCVTDQ2PD    X1, Y1
	VMULPD       Y9, Y0, Y0
	VMULPD       Y9, Y1, Y1
	VADDPD       Y8, Y0, Y0
	VADDPD       Y8, Y1, Y1
	CMPQ         R10, R11   // a division takes longer than all the rest
	JEQ          store
	VDIVPD       Y10, Y0, Y0
	VDIVPD       Y10, Y1, Y1

store:
	VMOVUPD Y0, (DI)
	VMOVUPD Y1, 32(DI)
	ADDQ    $64, DI
	CMPQ    DI, R9
	JNE     eight
	INCQ    CX
	JMP     next

done:
	VZEROUPPER
	MOVQ CX, ret+56(FP)
	RET
