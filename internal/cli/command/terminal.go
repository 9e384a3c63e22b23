package command

import (
	"os"

	"golang.org/x/sys/unix"
)

// IsTerminal reports whether v is a terminal.
func IsTerminal(v any) bool {
	f, ok := v.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return err == nil
}

// DisableEcho turns a terminal's echo off until the function that it returns is called.
func DisableEcho(f *os.File) func() {
	was, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	if err != nil {
		return func() {}
	}
	quiet := *was
	quiet.Lflag &^= unix.ECHO
	_ = unix.IoctlSetTermios(int(f.Fd()), setTermios, &quiet)
	return func() { _ = unix.IoctlSetTermios(int(f.Fd()), setTermios, was) }
}

// TerminalWidth returns the number of columns of a terminal, or 0 if v is none.
func TerminalWidth(v any) int {
	if !IsTerminal(v) {
		return 0
	}
	if size, err := unix.IoctlGetWinsize(int(v.(*os.File).Fd()), unix.TIOCGWINSZ); err == nil && size.Col > 0 {
		return int(size.Col)
	}
	return 80
}
