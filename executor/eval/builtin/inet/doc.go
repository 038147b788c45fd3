// Package inet has the kernels over the network address types inet and cidr.
package inet
