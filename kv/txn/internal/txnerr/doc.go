// Package txnerr defines the errors that package txn shares with the packages below it. Package txn
// exports them under the same names, and says what each means for a transaction.
package txnerr
