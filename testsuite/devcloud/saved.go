package devcloud

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// save writes the project at cloudscale.ch and stops its guests, for a later devcloud to continue with both.
func (d *Devcloud) save() error {
	if d.saved == "" || d.guests.Save == nil {
		return errors.New("only virtual machines can be saved")
	}
	data, err := d.cloudscale.Save()
	if err != nil {
		return err
	}
	if err := d.guests.Save(); err != nil {
		return err
	}
	return os.WriteFile(d.saved, data, 0o600)
}

// load continues with what save wrote, if anything.
func (d *Devcloud) load() error {
	if d.saved == "" {
		return nil
	}
	data, err := os.ReadFile(d.saved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = d.cloudscale.Load(data)
	}
	if err != nil {
		return fmt.Errorf("devcloud: saved project: %w", err)
	}
	return nil
}
