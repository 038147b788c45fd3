package portable

import (
	"encoding/binary"
	"flag"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"
)

// function pairs a function of this package with its peer in package math.
type function struct {
	name       string
	ours, peer func(x, y float64) float64
	// peerIsWrong selects the arguments for which the peer makes a gross error on amd64.
	peerIsWrong func(x, y float64) bool
	checksum    uint64
}

func unary(f func(float64) float64) func(x, y float64) float64 {
	return func(x, _ float64) float64 { return f(x) }
}

func subnormal(x, _ float64) bool      { return x != 0 && math.Abs(x) < minNormal }
func nearOverflow(x, _ float64) bool   { return math.Abs(x) > 709.4 && math.Abs(x) < 710.5 }
func quotientIsLost(y, x float64) bool { return y < 0 && x < 0 && y/x == 0 }
func never(_, _ float64) bool          { return false }

var functions = []function{
	{"Exp", unary(Exp), unary(math.Exp), func(x, y float64) bool { return x > 0 && nearOverflow(x, y) }, 0x98686b9c431c7be4},
	{"Pow", Pow, math.Pow, subnormal, 0x5dc599b3f29167ae},
	{"Cbrt", unary(Cbrt), unary(math.Cbrt), never, 0xbbe2e4e41f4e41a6},
	{"Log", unary(Log), unary(math.Log), subnormal, 0x32f426633e7bf093},
	{"Log2", unary(Log2), unary(math.Log2), never, 0x3a394534a0e9e137},
	{"Log10", unary(Log10), unary(math.Log10), subnormal, 0x9e8b3e417200d379},
	{"Sin", unary(Sin), unary(math.Sin), never, 0x3a27fd1debf28615},
	{"Cos", unary(Cos), unary(math.Cos), never, 0x069b6c0918d9fa47},
	{"Tan", unary(Tan), unary(math.Tan), never, 0x32e56b0aa65c1f23},
	{"Asin", unary(Asin), unary(math.Asin), never, 0x231194de7df604c7},
	{"Acos", unary(Acos), unary(math.Acos), never, 0x782f1b4e86b0b46c},
	{"Atan", unary(Atan), unary(math.Atan), never, 0xd0ae5fea0bc8bccf},
	{"Atan2", Atan2, math.Atan2, quotientIsLost, 0xea4acf81a9b7860d},
	{"Sinh", unary(Sinh), unary(math.Sinh), nearOverflow, 0xbcaeeb91239f633d},
	{"Cosh", unary(Cosh), unary(math.Cosh), nearOverflow, 0xc7a62204b34c344e},
	{"Tanh", unary(Tanh), unary(math.Tanh), never, 0x9944db6ed3a1f154},
	{"Asinh", unary(Asinh), unary(math.Asinh), never, 0x4ff754ae6f86609c},
	{"Acosh", unary(Acosh), unary(math.Acosh), never, 0x204bc4f9ac64d3ee},
	{"Atanh", unary(Atanh), unary(math.Atanh), never, 0x432315cf4081038a},
	{"Erf", unary(Erf), unary(math.Erf), never, 0x2db3893543372174},
	{"Erfc", unary(Erfc), unary(math.Erfc), never, 0xdbfebbb8ccd29ccd},
	{"Gamma", unary(Gamma), unary(math.Gamma), never, 0x4418f4700754f870},
	{"Lgamma", unary(Lgamma), func(x, _ float64) float64 { y, _ := math.Lgamma(x); return y }, subnormal, 0xef105a89a79c42ef},
}

// edges has the special values, and the arguments at which some function changes its method.
var edges = []float64{
	0, math.Inf(1), math.MaxFloat64, minNormal, 0x1p-1015, 0x1p-70, 0x1p-56, 0x1p-28, 1e-9, 1e-7, 0.25, 1.0 / 3, 0.5, 0.6, 0.625, 0.66, 0.7,
	0.75, 0.84375, 0.9, 1, 1.25, 1.5, 2, 1 / 0.35, 3, 6, 8, 10, 21, 28, 33, 44.014845965556525, 143.01608, 171.62437695630272, 200,
	708.3964185322641, 709.782712893384, 745.1332191019411, 1 << 28, 1 << 29, 1 << 52, 1 << 53, 1 << 58, 1 << 63,
	math.Sqrt2 / 2, math.Sqrt2 - 1, math.Sqrt2, math.Sqrt2 + 1, math.Ln2 / 2, math.Pi / 4, math.Pi / 2, math.Pi,
	0.1715728752538099, 0.3535533905932738, 1.0606601717798212, 0.19163214496836225, 0.7316321449683622, 1.1916321449683622, 1.7316321449683622,
}

// eachArgument calls f with all pairs of edges, with their neighbours, and with n pairs of a fixed
// random sequence. It uses only arithmetic that is the same on every processor.
func eachArgument(n int, f func(x, y float64)) {
	signed := []float64{math.NaN()}
	for _, x := range edges {
		signed = append(signed, x, -x)
	}
	for _, x := range signed {
		for _, y := range signed {
			f(x, y)
		}
		for step := range uint64(33) {
			f(math.Float64frombits(math.Float64bits(x)+step-16), 2.5)
		}
	}
	source := rand.NewPCG(1, 2)
	draw := func() float64 {
		kind, word := source.Uint64(), source.Uint64()
		unit := float64(int64(word)>>10) / (1 << 53) // within ±1
		switch kind % 8 {
		case 0:
			return math.Float64frombits(word)
		case 1:
			return math.Ldexp(unit, int(kind>>8%140)-70)
		case 2:
			return float64(int64(word)>>48) / 100 // as people write them
		case 3:
			return float64(int64(word)>>(20+kind>>8%40)) * (math.Pi / 2) // next to zeros and poles
		case 4:
			return unit * 750
		case 5:
			return unit * 40
		}
		return unit * 3
	}
	for range n {
		f(draw(), draw())
	}
}

// bitsOf returns the bits of x, and the same ones for every NaN.
func bitsOf(x float64) uint64 {
	if math.IsNaN(x) {
		x = math.NaN()
	}
	return math.Float64bits(x)
}

// The results never change, on any processor and with any compiler: a checksum of each function's
// values equals the recorded one. Indexes store these values, so do not record new checksums.
func TestChecksums(t *testing.T) {
	for _, f := range functions {
		hash := fnv.New64a()
		var word []byte
		eachArgument(50_000, func(x, y float64) {
			word = binary.LittleEndian.AppendUint64(word[:0], bitsOf(f.ours(x, y)))
			_, _ = hash.Write(word)
		})
		if got := hash.Sum64(); got != f.checksum {
			t.Errorf("%s: the checksum is %#016x, want %#016x", f.name, got, f.checksum)
		}
	}
}

// Indexes that were built with package math on amd64 stay valid: each function returns the same
// bits as its peer there, for edge cases and random arguments.
func TestEqualsMathOnAMD64(t *testing.T) {
	// A processor without FMA, GOAMD64=v3 or a later Go can give package math other results.
	var fingerprint uint64
	eachArgument(1000, func(x, _ float64) { fingerprint = fingerprint*31 + bitsOf(math.Exp(x)) + bitsOf(math.Sin(x)) })
	if runtime.GOARCH != "amd64" || fingerprint != 0x4ee67a8b82727b17 {
		t.Skipf("package math is not the one with which indexes were built: its fingerprint is %#016x", fingerprint)
	}
	for _, f := range functions {
		failures := 0
		eachArgument(*cases, func(x, y float64) {
			if got, want := f.ours(x, y), f.peer(x, y); bitsOf(got) != bitsOf(want) && !f.peerIsWrong(x, y) {
				if failures++; failures <= 3 {
					t.Errorf("%s(%v, %v) = %v, want %v", f.name, x, y, got, want)
				}
			}
		})
	}
}

var cases = flag.Int("cases", 200_000, "the number of random arguments that each function is compared on")

// Where package math is wrong on amd64, the results are those of PostgreSQL 15, to 13 digits.
func TestEndsOfTheRange(t *testing.T) {
	for _, c := range []struct {
		name      string
		got, want float64
	}{
		{"exp(709.5)", Exp(709.5), 1.3549863193146328e+308},
		{"exp(709.782712893384)", Exp(709.782712893384), 1.7976931348622732e+308},
		{"exp(-745.1332191019411)", Exp(-745.1332191019411), 5e-324},
		{"ln(1e-310)", Log(1e-310), -713.8013788281542},
		{"ln(5e-324)", Log(5e-324), -744.4400719213812},
		{"log(1e-310)", Log10(1e-310), -310},
		{"power(1e-310, 0.25)", Pow(1e-310, 0.25), 3.162277660168377e-78},
		{"sinh(-710)", Sinh(-710), -1.1169973830808557e+308},
		{"cosh(710.4)", Cosh(710.4), 1.6663642832806494e+308},
		{"atan2(-1e-300, -1e300)", Atan2(-1e-300, -1e300), -3.141592653589793},
	} {
		if !(math.Abs(c.got/c.want-1) < 1e-13) {
			t.Errorf("%s = %v, want %v", c.name, c.got, c.want)
		}
	}
	if x := Exp(709.79); !math.IsInf(x, 1) {
		t.Errorf("exp(709.79) = %v, want an overflow", x)
	}
	if x := Exp(-745.1332191019412); x != 0 {
		t.Errorf("exp(-745.1332191019412) = %v, want an underflow", x)
	}
}
