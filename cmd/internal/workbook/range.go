package workbook

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"

	"github.com/xuri/excelize/v2"
)

// A Range is a rectangle of cells. Its bounds are inclusive, and count from 1. The zero value is the whole sheet.
type Range struct{ left, top, right, bottom int }

var rangeText = regexp.MustCompile(`^\$?([A-Za-z]{1,3})\$?(\d{0,7}):\$?([A-Za-z]{1,3})\$?(\d{0,7})$`)

// ParseRange reads a range such as B3:F20. Without the number of a row, it is open at that end.
func ParseRange(text string) (Range, error) {
	invalid := errors.New("name the top left and the bottom right cell, as in B3:F20, or B3:F for all rows from 3")
	parts := rangeText.FindStringSubmatch(text)
	if parts == nil {
		return Range{}, invalid
	}
	left, leftErr := excelize.ColumnNameToNumber(parts[1])
	right, rightErr := excelize.ColumnNameToNumber(parts[3])
	top, topErr := strconv.Atoi(cmp.Or(parts[2], "1"))
	bottom, bottomErr := strconv.Atoi(cmp.Or(parts[4], strconv.Itoa(excelize.TotalRows)))
	if cmp.Or(leftErr, rightErr, topErr, bottomErr) != nil || left > right || top < 1 || top > bottom || bottom > excelize.TotalRows {
		return Range{}, invalid
	}
	return Range{left, top, right, bottom}, nil
}

func (r Range) contains(column, row int) bool {
	return r == Range{} || column >= r.left && column <= r.right && row >= r.top && row <= r.bottom
}

func cellName(column, row int) string {
	name, _ := excelize.CoordinatesToCellName(column, row) // it is only for a message
	return name
}
