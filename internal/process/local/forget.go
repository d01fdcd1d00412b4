package local

import "context"

// ForgetWorkflows stops all processes, and lets the next start begin with an empty Temporal. Only the configure of Up may call it.
func (f Folder) ForgetWorkflows(ctx context.Context) error {
	if err := f.stopAll(ctx); err != nil {
		return err
	}
	return writeFile(f.path(incompleteFile), nil)
}
