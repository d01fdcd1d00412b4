package main

import (
	"errors"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

// startClock leaves a process behind that follows the hardware clock. The script init of the initramfs runs it, before
// Talos mounts anything.
func startClock() error {
	if err := unix.Mount("dev", "/dev", "devtmpfs", 0, ""); err != nil {
		return err
	}
	rtc, err := os.Open("/dev/rtc0")
	if err != nil {
		return err
	}
	cmd := exec.Command(os.Args[0], "follow-clock")
	cmd.Stdin = rtc
	return errors.Join(cmd.Start(), unix.Unmount("/dev", unix.MNT_DETACH))
}

// followClock keeps the date right, for certificates and tokens. The timers of an emulated machine run slower than the
// host's and stand still while it is saved; its hardware clock, here standard input, does neither.
func followClock() error {
	for ; ; time.Sleep(500 * time.Millisecond) {
		t, err := unix.IoctlGetRTCTime(0)
		if err != nil {
			continue // the clock was just changing its second
		}
		now := time.Date(int(t.Year)+1900, time.Month(t.Mon+1), int(t.Mday), int(t.Hour), int(t.Min), int(t.Sec), 0, time.UTC)
		if time.Until(now) < time.Second {
			continue
		}
		if err := unix.ClockSettime(unix.CLOCK_REALTIME, &unix.Timespec{Sec: now.Unix()}); err != nil {
			return err
		}
	}
}
