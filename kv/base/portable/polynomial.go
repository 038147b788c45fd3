package portable

// polynomial returns c[0] + c[1]·x + c[2]·x² + … by Horner's rule, and rounds every product.
func polynomial(x float64, c []float64) float64 {
	sum := c[len(c)-1]
	for i := len(c) - 2; i >= 0; i-- {
		sum = float64(sum*x) + c[i]
	}
	return sum
}
