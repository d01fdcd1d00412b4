package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// watchHost returns a function that describes the machine and how busy it has been since.
func watchHost() func() string {
	all, idle := processorTime()
	return func() string {
		allNow, idleNow := processorTime()
		busy := 0.0
		if allNow > all {
			busy = 1 - (idleNow-idle)/(allNow-all)
		}
		return fmt.Sprintf("Measured with %s. CPU utilisation was %.0f%%.", machine(), 100*busy)
	}
}

// processorTime is all and idle processor time since boot; idle includes waiting for disks.
func processorTime() (all, idle float64) {
	data, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0
	}
	first, _, _ := strings.Cut(string(data), "\n")
	for i, f := range strings.Fields(first) {
		if i == 0 || i > 8 { // the name, and guest time, which is in user time
			continue
		}
		v, err := strconv.ParseFloat(f, 64)
		if err != nil {
			return 0, 0
		}
		all += v
		if i == 4 || i == 5 {
			idle += v
		}
	}
	return all, idle
}

// machine describes where the measurement ran.
func machine() string {
	model, memory := runtime.GOARCH, ""
	if data, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.SplitSeq(string(data), "\n") {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	if data, err := os.ReadFile("/proc/meminfo"); err == nil {
		var kib int
		if _, err := fmt.Sscanf(string(data), "MemTotal: %d kB", &kib); err == nil {
			memory = fmt.Sprintf(", %d GiB of memory", (kib+1<<19)>>20)
		}
	}
	return fmt.Sprintf("%d processors (%s)%s and Go %s", runtime.NumCPU(), model, memory, strings.TrimPrefix(runtime.Version(), "go"))
}

// memoryOf is the resident memory of a process in bytes.
func memoryOf(pid int) (int64, error) { return statusOf(pid, "VmRSS") }

// peakMemoryOf is the most resident memory that a process has had.
func peakMemoryOf(pid int) (int64, error) { return statusOf(pid, "VmHWM") }

func statusOf(pid int, field string) (int64, error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(data), "\n"+field+":")
	var kib int64
	if _, err := fmt.Sscanf(rest, "%d kB", &kib); err != nil {
		return 0, fmt.Errorf("%s of process %d: %w", field, pid, err)
	}
	return kib << 10, nil
}

func mebibytes(n int64) string { return fmt.Sprintf("%d MiB", n>>20) }

// ticks is how many units of processor time /proc counts per second; Linux shows 100 to programs on every
// architecture that Go supports.
const ticks = 100

// processorOf is the processor time that a process has used.
func processorOf(pid int) (time.Duration, error) {
	user, kernel, err := timesOf(pid)
	return user + kernel, err
}

// childrenOf lists the children of a process. Its threads may end meanwhile, and have none then.
func childrenOf(pid int) (out []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for text := range strings.FieldsSeq(string(children)) {
			child, _ := strconv.Atoi(text)
			out = append(out, child)
		}
	}
	return out
}

// processorOfFamily is the processor time of a process and its children. Fields 16 and 17 of /proc/PID/stat have that of the ended ones.
func processorOfFamily(pid int) (sum time.Duration, err error) {
	for _, child := range childrenOf(pid) {
		used, _ := processorOf(child) // it may have ended
		sum += used
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	for _, field := range strings.Fields(string(data[bytes.LastIndexByte(data, ')')+1:]))[11:15] {
		n, err := strconv.Atoi(field)
		if err != nil {
			return 0, err
		}
		sum += time.Duration(n) * time.Second / ticks
	}
	return sum, nil
}

// timesOf is the processor time that a process has used itself, and in the kernel.
func timesOf(pid int) (user, kernel time.Duration, err error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	return parseTimes(string(data))
}

// parseTimes reads /proc/PID/stat: user and system time are its fields 14 and 15; the second field, a name in
// parentheses, may contain spaces.
func parseTimes(stat string) (user, kernel time.Duration, err error) {
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	if len(fields) < 13 {
		return 0, 0, fmt.Errorf("%q is too short", stat)
	}
	var own, system int64
	_, err = fmt.Sscan(fields[11]+" "+fields[12], &own, &system)
	return time.Duration(own) * time.Second / ticks, time.Duration(system) * time.Second / ticks, err
}
