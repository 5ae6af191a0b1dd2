// These tests start the real server.

package rasputintest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodesShareNothingAndLeaveNothing(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	t.Run("two at once", func(t *testing.T) {
		for range 2 {
			if sum, err := NewClient(t).Add(context.Background(), "n", 5); sum != 5 {
				t.Errorf("the sum is %d: %v", sum, err)
			}
		}
		if files, _ := os.ReadDir(folder); len(files) == 0 {
			t.Error("the nodes keep their data elsewhere")
		}
	})
	if files, _ := os.ReadDir(folder); len(files) > 0 {
		t.Errorf("%v remain", files)
	}
}

func TestAFailedStartShowsTheLog(t *testing.T) {
	if _, err := Launch("--misspelt"); err == nil || !strings.Contains(err.Error(), "misspelt") {
		t.Errorf("got %v", err)
	}
}

func TestAMissingProgramNamesTheVariable(t *testing.T) {
	t.Setenv("RASPUTIND", filepath.Join(t.TempDir(), "missing"))
	if _, err := Launch(); err == nil || !strings.Contains(err.Error(), "RASPUTIND") {
		t.Errorf("got %v", err)
	}
}
