package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"unicode/utf16"
)

// fileReader returns a function that reads the file that a flag names. A pipe is read only once.
// Errors omit the path, because people put the secret itself in its place.
func fileReader(flag, path string) func() ([]byte, error) {
	read := func() ([]byte, error) {
		data, err := os.ReadFile(path)
		var failed *fs.PathError
		switch {
		case !errors.As(err, &failed):
			return data, err
		case strings.Contains(path, "-----BEGIN"):
			return nil, fmt.Errorf("--%s: want a file name, not PEM text", flag)
		case path != trimStray(path):
			return nil, fmt.Errorf("--%s: %w; the file name has white space or quotes around it", flag, failed.Err)
		}
		return nil, fmt.Errorf("--%s: cannot read the file: %w", flag, failed.Err)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return sync.OnceValues(read)
	}
	return read
}

// reloading calls load, and returns a function that calls it again. That function falls back on the
// last good value, so that a file that is being replaced does not cost a running job its lock.
func reloading[T any](log *slog.Logger, load func() (T, error)) (func() T, error) {
	last, err := load()
	if err != nil {
		return nil, usage("%w", err)
	}
	var mu sync.Mutex // guards last
	return func() T {
		value, err := load()
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			log.Warn("using the previous contents of a file", "reason", err)
		} else {
			last = value
		}
		return last
	}, nil
}

// decodeText removes a byte order mark, and decodes the UTF-16 that Windows PowerShell writes.
func decodeText(data []byte) string {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) >= 2 && order.Uint16(data) == '\ufeff' {
			var units []uint16
			for i := 2; i+1 < len(data); i += 2 {
				units = append(units, order.Uint16(data[i:]))
			}
			return string(utf16.Decode(units))
		}
	}
	return string(bytes.TrimPrefix(data, []byte("\ufeff")))
}

// parsePassword returns the only line of a file. Spaces are part of the password.
func parsePassword(data []byte) (string, error) {
	password := strings.Trim(decodeText(data), "\r\n")
	if password == "" || strings.ContainsAny(password, "\r\n") {
		return "", fmt.Errorf("--%s: want a file with exactly one line, the password", flagPasswordFile)
	}
	return password, nil
}

// cleanPEM undoes what editors, YAML and JSON do to PEM text: byte order marks, indentation, and
// foreign or escaped line breaks.
func cleanPEM(data []byte) []byte {
	breaks := strings.NewReplacer(`\n`, "\n", `\r`, "\n", "\r", "\n")
	var clean []byte
	for line := range strings.Lines(breaks.Replace(decodeText(data))) {
		if line = trimStray(line); line != "" {
			clean = append(clean, line+"\n"...)
		}
	}
	return clean
}
