package cluster

import (
	"cmp"
	"slices"
)

// DefaultArch is the architecture of images in records without one.
const DefaultArch = "amd64"

// Variant is the image of node groups that do not run the cluster's own, because of another architecture
// or extensions of their own. Its fields are those of Pinned.
type Variant struct {
	Groups         []string `json:"groups"` // sorted
	Arch           string   `json:"arch,omitempty"`
	Schematic      string   `json:"schematic,omitempty"`
	Image          string   `json:"image,omitempty"`
	ImageURL       string   `json:"imageURL,omitempty"`
	ImageID        string   `json:"imageID,omitempty"`
	InstallerImage string   `json:"installerImage,omitempty"`
}

// Architecture returns the architecture of the image.
func (f Pinned) Architecture() string { return cmp.Or(f.Arch, DefaultArch) }

// ForGroup returns f with the image that a group runs: the cluster's own, or that of the group's variant.
func (f Pinned) ForGroup(group string) Pinned {
	for _, v := range f.Variants {
		if slices.Contains(v.Groups, group) {
			return f.withVariantImage(v)
		}
	}
	return f
}

func (f Pinned) withVariantImage(v Variant) Pinned {
	f.Arch, f.Schematic, f.InstallerImage = v.Arch, v.Schematic, v.InstallerImage
	f.Image, f.ImageURL, f.ImageID = v.Image, v.ImageURL, v.ImageID
	return f
}

// InstallPatch returns the config patch that sets the installer of a group's variant; nil when the group
// runs the cluster's own image.
func (f Pinned) InstallPatch(group string) []byte {
	own := f.ForGroup(group).InstallerImage
	if own == f.InstallerImage {
		return nil
	}
	return []byte("machine:\n  install:\n    image: " + own + "\n")
}

// Images returns the cluster's own image and those of its variants, without duplicates.
func (f Pinned) Images() []Pinned {
	out := []Pinned{f}
	for _, v := range f.Variants {
		if !slices.ContainsFunc(out, func(o Pinned) bool { return o.Image == v.Image }) {
			out = append(out, f.withVariantImage(v))
		}
	}
	return slices.DeleteFunc(out, func(o Pinned) bool { return o.Image == "" })
}

// WithImageID returns a copy of f with the cloud's id of an image.
func (f Pinned) WithImageID(image, id string) Pinned {
	if f.Image == image {
		f.ImageID = id
	}
	f.Variants = slices.Clone(f.Variants)
	for i := range f.Variants {
		if f.Variants[i].Image == image {
			f.Variants[i].ImageID = id
		}
	}
	return f
}

// WithVariant returns a copy of f in which a group runs the image of runs. The group is added to an
// existing variant with that image, and needs none when it is the cluster's own.
func (f Pinned) WithVariant(group string, runs Pinned) Pinned {
	if runs.Architecture() == f.Architecture() && runs.Schematic == f.Schematic && runs.Image == f.Image {
		return f
	}
	f.Variants = slices.Clone(f.Variants)
	for i, v := range f.Variants {
		if v.Image == runs.Image && v.Schematic == runs.Schematic && cmp.Or(v.Arch, DefaultArch) == runs.Architecture() {
			v.Groups = append(slices.Clone(v.Groups), group)
			slices.Sort(v.Groups)
			f.Variants[i] = v
			return f
		}
	}
	f.Variants = append(f.Variants, Variant{
		Groups: []string{group}, Arch: runs.Arch, Schematic: runs.Schematic, InstallerImage: runs.InstallerImage,
		Image: runs.Image, ImageURL: runs.ImageURL, ImageID: runs.ImageID,
	})
	return f
}

// WithoutGroup returns a copy of f without a deleted group, and without its variant if no other group
// runs it.
func (f Pinned) WithoutGroup(group string) Pinned {
	var left []Variant
	for _, v := range f.Variants {
		v.Groups = slices.DeleteFunc(slices.Clone(v.Groups), func(g string) bool { return g == group })
		if len(v.Groups) > 0 {
			left = append(left, v)
		}
	}
	f.Variants = left
	return f
}

// SameVariants reports whether two lists of variants are equal. Ids of images are ignored where one of
// them is not known.
func SameVariants(a, b []Variant) bool {
	return slices.EqualFunc(a, b, func(x, y Variant) bool {
		if x.ImageID == "" || y.ImageID == "" {
			x.ImageID, y.ImageID = "", ""
		}
		return slices.Equal(x.Groups, y.Groups) && x.Arch == y.Arch && x.Schematic == y.Schematic && x.Image == y.Image &&
			x.ImageURL == y.ImageURL && x.ImageID == y.ImageID && x.InstallerImage == y.InstallerImage
	})
}
