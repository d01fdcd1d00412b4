package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// camera takes pictures of pages with headless Chromium.
type camera struct {
	program  string
	dir, out string
}

// settleMillis is how long a page may load and draw, in its own time.
const settleMillis = 12000

// frame is the size of the window and how much of its top is cut off, in pixels.
type frame struct{ width, height, top int }

// Chromium sometimes does not end, so each try has a limit.
const (
	tries    = 3
	tryLimit = 45 * time.Second
)

func (c camera) shoot(ctx context.Context, name, url string, f frame) (err error) {
	for range tries {
		if err = c.try(ctx, name, url, f); err == nil {
			break
		}
	}
	return err
}

func (c camera) try(ctx context.Context, name, url string, f frame) error {
	ctx, cancel := context.WithTimeout(ctx, tryLimit)
	defer cancel()
	raw := filepath.Join(c.dir, name+".png")
	cmd := exec.CommandContext(ctx, c.program,
		"--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-extensions", "--no-first-run", "--no-default-browser-check",
		"--disable-features=Translate,MediaRouter", "--user-data-dir="+filepath.Join(c.dir, "browser-"+name),
		"--window-size="+strconv.Itoa(f.width)+","+strconv.Itoa(f.height),
		"--virtual-time-budget="+strconv.Itoa(settleMillis), "--screenshot="+raw, url)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "TZ=UTC", "LANG=C.UTF-8"}
	cmd.WaitDelay = time.Second
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := proc.Run(cmd); err != nil {
		return fmt.Errorf("picture of %s: %w\n%s", url, err, log.String())
	}
	return keep(raw, filepath.Join(c.out, name+".png"), f.top)
}

// keep shrinks a picture into a file of the repository.
func keep(raw, file string, top int) error {
	size, err := shrink(raw, file, top)
	if err != nil {
		return err
	}
	fmt.Printf("%s: %d KiB\n", file, size>>10)
	if size > maxBytes {
		return fmt.Errorf("%s has %d bytes, more than %d", file, size, maxBytes)
	}
	return nil
}
