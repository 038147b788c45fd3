// Package record defines the rows that the file readers of fasti import produce, so that the loader
// treats all file formats alike. Every value is text, together with what the format says about it.
package record
