// Package series has the kernels of generate_series over integers, numerics and timestamps. They
// produce one batch at a time, so a series of any length needs little memory.
package series
