package inet

import (
	"math"
	"net/netip"
	"strconv"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Network addresses, value.Inet encoded. All are row kernels.

// putInet appends an address as the value of row i.
func putInet(out *vector.Vector, i int, a value.Inet) {
	at := len(out.Arena)
	out.Arena = a.Append(out.Arena)
	kernel.EndValue(out, i, at)
}

// inetToInet makes a kernel of a function over one address.
func inetToInet(f func(a value.Inet) value.Inet) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			putInet(out, int(i), f(value.DecodeInet(x.Get(int(i)))))
		}
		return nil
	}
}

func inetToInt(f func(a value.Inet) int32) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			out.I32[i] = f(value.DecodeInet(x.Get(int(i))))
		}
		return nil
	}
}

func inetToText(f func(dst []byte, a value.Inet) []byte) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = f(out.Arena, value.DecodeInet(x.Get(int(i))))
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

func inetFamily(a value.Inet) int32 {
	if a.V6 {
		return 6
	}
	return 4
}

func netmask(a value.Inet) value.Inet {
	for i := range a.Bytes() {
		a.Addr[i] = 0xff
	}
	a = a.Network()
	a.Bits = a.Max()
	return a
}

func invert(a value.Inet) value.Inet {
	for i := range a.Bytes() {
		a.Addr[i] ^= 0xff
	}
	return a
}

func hostmask(a value.Inet) value.Inet { return invert(netmask(a)) }

func broadcast(a value.Inet) value.Inet {
	m := hostmask(a)
	for i := range a.Bytes() {
		a.Addr[i] |= m.Addr[i]
	}
	return a
}

// abbrevCidr leaves out what is all behind the mask.
func abbrevCidr(dst []byte, a value.Inet) []byte {
	if a.V6 {
		dst = appendAbbrev6(dst, a)
	} else {
		for i := range max(1, (a.Bits+7)/8) {
			if i > 0 {
				dst = append(dst, '.')
			}
			dst = strconv.AppendUint(dst, uint64(a.Addr[i]), 10)
		}
	}
	return strconv.AppendInt(append(dst, '/'), int64(a.Bits), 10)
}

// appendAbbrev6 is PostgreSQL's inet_cidr_ntop_ipv6, its oddities included.
func appendAbbrev6(dst []byte, a value.Inet) []byte {
	if a.Bits == 0 {
		return append(dst, "::"...)
	}
	s := a.Addr
	words := max(2, (a.Bits+15)/16)
	from, run, at, n := 0, 0, 0, 0 // the longest run of zero words, the running one
	for i := range words {
		if s[2*i]|s[2*i+1] == 0 {
			if n == 0 {
				at = i
			}
			n++
		} else if n > run {
			from, run, n = at, n, 0
		}
	}
	if n > run {
		from, run = at, n
	}
	dotted := run != words && from == 0 && (run == 6 || run == 5 && s[10] == 0xff && s[11] == 0xff || run == 7 && s[14] != 0 && s[15] != 1)
	start := len(dst)
	for i := range words {
		switch {
		case run > 0 && i >= from && i < from+run:
			if i == from {
				dst = append(dst, ':')
			}
			if i == words-1 {
				dst = append(dst, ':')
			}
		case dotted && i > 5:
			if i == 6 {
				dst = append(dst, ':')
			} else {
				dst = append(dst, '.')
			}
			dst = strconv.AppendUint(dst, uint64(s[2*i]), 10)
			if i != 7 || a.Bits > 120 {
				dst = strconv.AppendUint(append(dst, '.'), uint64(s[2*i+1]), 10)
			}
		default:
			if len(dst) > start {
				dst = append(dst, ':')
			}
			dst = strconv.AppendUint(dst, uint64(s[2*i])<<8|uint64(s[2*i+1]), 16)
		}
	}
	return dst
}

// inetPair makes a kernel of a relation between two addresses.
func inetPair(f func(a, b value.Inet) bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			kernel.SetBit(out, int(i), f(value.DecodeInet(x.Get(int(i))), value.DecodeInet(y.Get(int(i)))))
		}
		return nil
	}
}

// inetBits is & or | of two addresses of one family.
func inetBits(word string, f func(x, y byte) byte) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			a, b := value.DecodeInet(x.Get(int(i))), value.DecodeInet(y.Get(int(i)))
			if a.V6 != b.V6 {
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot %s inet values of different sizes", word)
			}
			for k := range a.Bytes() {
				a.Addr[k] = f(a.Addr[k], b.Addr[k])
			}
			a.Bits = max(a.Bits, b.Bits)
			putInet(out, int(i), a)
		}
		return nil
	}
}

func inetOutOfRange() error {
	return sqlerr.New(sqlerr.NumericValueOutOfRange, "result is out of range")
}

// inetShift is inet ± bigint; at is the address's argument.
func inetShift(at int, minus bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, n := kernel.SpansOf(args[at]), args[1-at]
		m := kernel.Mask(n)
		for _, i := range rows.Selection() {
			by := n.I64[int(i)&m]
			if minus {
				if by == math.MinInt64 {
					return inetOutOfRange()
				}
				by = -by
			}
			a, ok := value.DecodeInet(x.Get(int(i))).Add(by)
			if !ok {
				return inetOutOfRange()
			}
			putInet(out, int(i), a)
		}
		return nil
	}
}

func inetDiff(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		a, b := value.DecodeInet(x.Get(int(i))), value.DecodeInet(y.Get(int(i)))
		if a.V6 != b.V6 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot subtract inet values of different sizes")
		}
		n, ok := a.Sub(b)
		if !ok {
			return inetOutOfRange()
		}
		out.I64[i] = n
	}
	return nil
}

// setMasklen is set_masklen; of a cidr the bits behind the mask become zero.
func setMasklen(cidr bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, m := kernel.SpansOf(args[0]), kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			a, n := value.DecodeInet(x.Get(int(i))), int(args[1].I32[int(i)&m])
			if n == -1 {
				n = a.Max()
			}
			if n < 0 || n > a.Max() {
				return sqlerr.New(sqlerr.InvalidParameterValue, "invalid mask length: %d", n)
			}
			if a.Bits = n; cidr {
				a = a.Network()
			}
			putInet(out, int(i), a)
		}
		return nil
	}
}

// inetMerge is the smallest network that has both addresses.
func inetMerge(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		a, b := value.DecodeInet(x.Get(int(i))), value.DecodeInet(y.Get(int(i)))
		if a.V6 != b.V6 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot merge addresses from different families")
		}
		a.Bits = min(a.Bits, b.Bits)
		for !a.Contains(value.Inet{V6: b.V6, Bits: a.Max(), Addr: b.Addr}) {
			a.Bits--
		}
		putInet(out, int(i), a.Network())
	}
	return nil
}

// endAddr and endPort are kernels of one end of the session's connection: NULL when it has none.
func endAddr(end func(*op.Session) netip.AddrPort) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
		a := end(&e.Q.Session)
		for i := range rows.N {
			if a.IsValid() {
				putInet(out, i, value.InetOf(a.Addr()))
			} else {
				kernel.SetNull(out, i, rows.N)
			}
		}
		return nil
	}
}

func endPort(end func(*op.Session) netip.AddrPort) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
		a := end(&e.Q.Session)
		kernel.Fill(out.I32, rows.N, int32(a.Port()))
		for i := range rows.N {
			if !a.IsValid() {
				kernel.SetNull(out, i, rows.N)
			}
		}
		return nil
	}
}

func clientEnd(s *op.Session) netip.AddrPort { return s.Client }

func serverEnd(s *op.Session) netip.AddrPort { return s.Server }

// Entries returns the functions, operators and casts over inet and cidr.
func Entries() kernel.Table {
	t := kernel.Table{
		"~(inet)":            kernel.Row(inetToInet(invert)),
		"&(inet,inet)":       kernel.Row(inetBits("AND", func(x, y byte) byte { return x & y })),
		"|(inet,inet)":       kernel.Row(inetBits("OR", func(x, y byte) byte { return x | y })),
		"+(inet,int8)":       kernel.Row(inetShift(0, false)),
		"+(int8,inet)":       kernel.Row(inetShift(1, false)),
		"-(inet,int8)":       kernel.Row(inetShift(0, true)),
		"-(inet,inet)":       kernel.Row(inetDiff),
		"broadcast(inet)":    kernel.Row(inetToInet(broadcast)),
		"hostmask(inet)":     kernel.Row(inetToInet(hostmask)),
		"netmask(inet)":      kernel.Row(inetToInet(netmask)),
		"network(inet)":      kernel.Row(inetToInet(value.Inet.Network)),
		"cast(inet,cidr)":    kernel.Row(inetToInet(value.Inet.Network)),
		"cast(cidr,inet)":    kernel.Identity,
		"family(inet)":       kernel.Row(inetToInt(inetFamily)),
		"masklen(inet)":      kernel.Row(inetToInt(func(a value.Inet) int32 { return int32(a.Bits) })),
		"host(inet)":         kernel.Row(inetToText(func(dst []byte, a value.Inet) []byte { return a.AppendHost(dst) })),
		"abbrev(inet)":       kernel.Row(inetToText(func(dst []byte, a value.Inet) []byte { return a.AppendText(dst, false) })),
		"abbrev(cidr)":       kernel.Row(inetToText(abbrevCidr)),
		"<<(inet,inet)":      kernel.Row(inetPair(func(a, b value.Inet) bool { return a.Bits > b.Bits && b.Contains(a) })),
		"<<=(inet,inet)":     kernel.Row(inetPair(func(a, b value.Inet) bool { return b.Contains(a) })),
		">>(inet,inet)":      kernel.Row(inetPair(func(a, b value.Inet) bool { return b.Bits > a.Bits && a.Contains(b) })),
		">>=(inet,inet)":     kernel.Row(inetPair(value.Inet.Contains)),
		"&&(inet,inet)":      kernel.Row(inetPair(func(a, b value.Inet) bool { return a.Contains(b) || b.Contains(a) })),
		"inet_client_addr()": kernel.Row(endAddr(clientEnd)),
		"inet_client_port()": kernel.Row(endPort(clientEnd)),
		"inet_server_addr()": kernel.Row(endAddr(serverEnd)),
		"inet_server_port()": kernel.Row(endPort(serverEnd)),

		"set_masklen(inet,int4)":      kernel.Row(setMasklen(false)),
		"set_masklen(cidr,int4)":      kernel.Row(setMasklen(true)),
		"inet_merge(inet,inet)":       kernel.Row(inetMerge),
		"inet_same_family(inet,inet)": kernel.Row(inetPair(func(a, b value.Inet) bool { return a.V6 == b.V6 })),
	}
	// The casts of both to text show the mask of a single host too.
	for _, from := range []types.ID{types.Inet, types.Cidr} {
		for _, to := range []types.ID{types.Text, types.Varchar, types.Bpchar} {
			t[kernel.BinaryID("cast", from, to)] = kernel.Row(inetToText(func(dst []byte, a value.Inet) []byte { return a.AppendText(dst, true) }))
		}
	}
	return t
}
