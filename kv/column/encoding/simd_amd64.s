#include "go_asm.h"
#include "textflag.h"

// In the kernels that unpack DI is where results go, R8 the *packed, CX the number of a block and DX the end of these.

// BLOCK goes to done at the end or at a block that is too wide. Else it leaves the block's width in BX, its
// bytes at SI, its base in AX, and the lanes of its width in Y12, Y13 and Y14.
#define BLOCK BLOCK_OF(const_simdWidth, ·lanesOf)
#define BLOCK_OF(widest, table) \
	CMPQ    CX, DX                      \
	JGE     done                        \
	MOVQ    packed_widths(R8), AX       \
	MOVBQZX (AX)(CX*1), BX              \
	CMPQ    BX, $widest                 \
	JGT     done                        \
	IMUL3Q  $lanes__size, BX, AX        \
	LEAQ    table(SB), SI               \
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

// BOUNDS makes lo the lesser of lo and a, and hi the greater of hi and b, lane by lane; s and t are spoilt.
#define BOUNDS(a, b, lo, hi, s, t) \
	VPCMPGTQ  a, lo, s     \
	VPCMPGTQ  hi, b, t     \
	VBLENDVPD s, a, lo, lo \
	VBLENDVPD t, b, hi, hi

// func simdBounds(vals *[64]int64) (lo, hi int64)
TEXT ·simdBounds(SB), NOSPLIT, $0-24
	MOVQ    vals+0(FP), SI
	LEAQ    512(SI), DX
	VMOVDQU (SI), Y0
	VMOVDQA Y0, Y1

eight: // the lesser of two can only be the least
	VMOVDQU   (SI), Y2
	VMOVDQU   32(SI), Y3
	VPCMPGTQ  Y3, Y2, Y4
	VBLENDVPD Y4, Y3, Y2, Y5
	VBLENDVPD Y4, Y2, Y3, Y6
	BOUNDS(Y5, Y6, Y0, Y1, Y2, Y3)
	ADDQ      $64, SI
	CMPQ      SI, DX
	JNE       eight

	VEXTRACTI128 $1, Y0, X5
	VEXTRACTI128 $1, Y1, X6
	BOUNDS(X5, X6, X0, X1, X2, X3)
	VPSRLDQ      $8, X0, X5
	VPSRLDQ      $8, X1, X6
	BOUNDS(X5, X6, X0, X1, X2, X3)
	VMOVQ        X0, lo+8(FP)
	VMOVQ        X1, hi+16(FP)
	VZEROUPPER
	RET

// func simdDecimals(ints *[64]int64, vals *[64]float64, unit float64) bool
TEXT ·simdDecimals(SB), NOSPLIT, $0-25
	MOVQ         ints+0(FP), DI
	MOVQ         vals+8(FP), SI
	VBROADCASTSD unit+16(FP), Y10
	VMOVQ        X10, R10
	MOVQ         $0x3ff0000000000000, R11 // 1.0
	MOVQ         $0x4338000000000000, AX  // the shift
	VMOVQ        AX, X11
	VPBROADCASTQ X11, Y11
	VPXOR        Y12, Y12, Y12            // bits that did not come back
	VPXOR        Y13, Y13, Y13            // in which sums differ from the shift
	XORQ         CX, CX

four:
	VMOVUPD (SI)(CX*1), Y0
	VMULPD  Y10, Y0, Y1
	VADDPD  Y11, Y1, Y1
	VPSUBQ  Y11, Y1, Y2
	VMOVDQU Y2, (DI)(CX*1)
	VPXOR   Y11, Y1, Y2
	VPOR    Y2, Y13, Y13
	VSUBPD  Y11, Y1, Y1
	CMPQ    R10, R11
	JEQ     compare
	VDIVPD  Y10, Y1, Y1

compare:
	VPXOR Y0, Y1, Y1
	VPOR  Y1, Y12, Y12
	ADDQ  $32, CX
	CMPQ  CX, $512
	JNE   four

	// An integer below 2^51 leaves sign and exponent of the shift as they are.
	VPSRLQ $52, Y13, Y13
	VPOR   Y13, Y12, Y12
	VPTEST Y12, Y12
	SETEQ  ret+24(FP)
	VZEROUPPER
	RET

// func simdSumAt(p *packed, rows []uint16) uint64
TEXT ·simdSumAt(SB), NOSPLIT, $0-40
	MOVQ p+0(FP), R8
	MOVQ rows_base+8(FP), SI
	MOVQ rows_len+16(FP), DX
	LEAQ (SI)(DX*2), DX
	MOVQ packed_widths(R8), R9
	MOVQ packed_starts(R8), R10
	MOVQ packed_blocks(R8), R11
	MOVQ packed_bases(R8), R12
	XORQ DI, DI

row: // AX becomes its bit among those of all blocks, BX its block, CX its width
	MOVWQZX (SI), AX
	MOVQ    AX, BX
	SHRQ    $6, BX
	ANDQ    $63, AX
	MOVBQZX (R9)(BX*1), CX
	IMULQ   CX, AX
	MOVL    (R10)(BX*4), R13
	LEAQ    (AX)(R13*8), AX
	MOVQ    AX, R13
	SHRQ    $3, R13
	ANDQ    $7, AX
	SHRXQ   AX, (R11)(R13*1), AX
	BZHIQ   CX, AX, AX
	IMULQ   packed_size(R8), BX
	MOVQ    (R12)(BX*1), BX
	ANDQ    packed_baseMask(R8), BX
	ADDQ    BX, AX
	ADDQ    AX, DI
	ADDQ    $2, SI
	CMPQ    SI, DX
	JNE     row
	MOVQ    DI, ret+32(FP)
	RET

// HALVES is EIGHT into Y0 for the lanes of halvesOf. R10 is half of the width.
#define HALVES \
	VMOVDQU     (SI), X0                \
	VINSERTI128 $1, (SI)(R10*1), Y0, Y0 \
	VPSHUFB     Y12, Y0, Y0             \
	VPSRLVD     Y13, Y0, Y0             \
	VPAND       Y14, Y0, Y0             \
	ADDQ        BX, SI

// PUT32 and PUT64 unpack the i-th eight values, add Y11 and store them.
#define PUT32(i) \
	HALVES              \
	VPADDD  Y11, Y0, Y0 \
	VMOVDQU Y0, (32*i)(DI)

#define PUT64(i) \
	HALVES                      \
	VEXTRACTI128 $1, Y0, X1     \
	VPMOVZXDQ    X0, Y0         \
	VPMOVZXDQ    X1, Y1         \
	VPADDQ       Y11, Y0, Y0    \
	VPADDQ       Y11, Y1, Y1    \
	VMOVDQU      Y0, (64*i)(DI) \
	VMOVDQU      Y1, (64*i+32)(DI)

// func simdUnpack32(dst unsafe.Pointer, p *packed, from, to int, least int64) int
TEXT ·simdUnpack32(SB), NOSPLIT, $0-48
	MOVQ dst+0(FP), DI
	MOVQ p+8(FP), R8
	MOVQ from+16(FP), CX
	MOVQ to+24(FP), DX
	MOVQ least+32(FP), R9

next:
	BLOCK_OF(const_unpackWidth, ·halvesOf)
	ADDQ         R9, AX
	VMOVQ        AX, X11
	VPBROADCASTD X11, Y11
	MOVQ         BX, R10
	SHRQ         $1, R10
	PUT32(0)
	PUT32(1)
	PUT32(2)
	PUT32(3)
	PUT32(4)
	PUT32(5)
	PUT32(6)
	PUT32(7)
	ADDQ         $256, DI
	INCQ         CX
	JMP          next

done:
	VZEROUPPER
	MOVQ CX, ret+40(FP)
	RET

// func simdUnpack64(dst unsafe.Pointer, p *packed, from, to int, least int64) int
TEXT ·simdUnpack64(SB), NOSPLIT, $0-48
	MOVQ dst+0(FP), DI
	MOVQ p+8(FP), R8
	MOVQ from+16(FP), CX
	MOVQ to+24(FP), DX
	MOVQ least+32(FP), R9

next:
	BLOCK_OF(const_unpackWidth, ·halvesOf)
	ADDQ         R9, AX
	VMOVQ        AX, X11
	VPBROADCASTQ X11, Y11
	MOVQ         BX, R10
	SHRQ         $1, R10
	PUT64(0)
	PUT64(1)
	PUT64(2)
	PUT64(3)
	PUT64(4)
	PUT64(5)
	PUT64(6)
	PUT64(7)
	ADDQ         $512, DI
	INCQ         CX
	JMP          next

done:
	VZEROUPPER
	MOVQ CX, ret+40(FP)
	RET
