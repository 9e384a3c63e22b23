package main

import (
	"fmt"
	"strings"

	"tidemark/bench/leaders"
)

// The benchmarks page summarizes the tables that the leaders command prints.

func (f *figures) leaderSummary(b *strings.Builder) {
	columns := f.measuredColumns(plannedColumns(tidemarkName))
	if len(columns) == 0 {
		return
	}
	f.delaySummary(b, "Median / maximum, ms", columns, wholeNumber)
	f.outcomeSummary(b, append(columns, eventColumn{kind: leaders.Between, system: tidemarkName}))
}

func (f *figures) silentSummary(b *strings.Builder) {
	columns := f.silentColumns()
	if len(columns) == 0 {
		return
	}
	f.delaySummary(b, "Median / maximum, s", columns, func(ms number) string { return (ms / 1000).String() })
	f.outcomeSummary(b, columns)
}

// delaySummary has each library's classic group, and the longest delay of any library and flow.
func (f *figures) delaySummary(b *strings.Builder, title string, columns []eventColumn, format func(ms number) string) {
	var classic, all []string
	for _, library := range leaders.Libraries {
		classic = append(classic, flowLabel(library, leaders.Classic))
		for _, flow := range leaders.Flows {
			row := flowLabel(library, flow)
			all = append(all, row, row+coordinatorMoved, row+youngMetadata)
		}
	}
	lines := f.eventLines(title, classic, columns, func(c eventCell) string {
		return fmt.Sprintf("%s / %s%s", format(c.Median), c.over, format(c.Max))
	})
	longest, events := []string{"Maximum of all flows"}, []string{"Events"}
	for _, c := range columns {
		var worst eventCell
		count := 0
		for _, row := range all {
			cell, _ := f.eventCell(row, c)
			if count = max(count, cell.N); cell.Max > worst.Max {
				worst = cell
			}
		}
		longest, events = append(longest, worst.over+format(worst.Max)), append(events, fmt.Sprint(count))
	}
	markdownTable(b, append(lines, longest, events))
}

// outcomeSummary adds up the affected records of all columns.
func (f *figures) outcomeSummary(b *strings.Builder, columns []eventColumn) {
	var parts []string
	for _, outcome := range outcomes {
		var total number
		for _, library := range leaders.Libraries {
			for _, c := range columns {
				cell, _ := f.eventCell(outcomeRow(library, outcome), c)
				total += cell.Max
			}
		}
		parts = append(parts, wholeNumber(total)+" "+outcome)
	}
	fmt.Fprintf(b, "\nRecords: %s.\n", strings.Join(parts, ", "))
}
