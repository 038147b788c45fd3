// Package charset converts text between UTF-8, in which Fasti stores all text, and the other
// encodings that PostgreSQL's clients and COPY files use. The conversion tables are those of
// golang.org/x/text. This package adds PostgreSQL's names and errors: a character that cannot be
// converted is an error, never a silent replacement.
//
// An Encoding is immutable. A nil *Encoding stands for UTF8 and SQL_ASCII, which need no
// conversion.
package charset
