package openstack

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"
)

type glance struct{ *Cloud }

func glanceError(status int, message string) answer {
	title := http.StatusText(status)
	return answer{status, Record{"message": message + "<br /><br />\n\n\n", "code": fmt.Sprintf("%d %s", status, title), "title": title}}
}

func (g glance) start() {
	g.newImage(Record{"id": StockImage, "name": "debian-12", "owner": operator, "visibility": "public", "status": "active", "disk_format": "raw"})
	g.versions("/image", "v2.15")
	for route, f := range map[string]func(*request) answer{
		"GET /images": g.list, "POST /images": g.create,
		"GET /images/{id}":      g.on(func(_ *request, image Record) answer { return ok(image.shown()) }),
		"DELETE /images/{id}":   g.on(g.delete),
		"PUT /images/{id}/file": g.on(g.upload), "POST /images/{id}/import": g.on(g.download),
		"PUT /images/{id}/tags/{tag}": g.on(g.tag), "DELETE /images/{id}/tags/{tag}": g.on(g.tag),
		"GET /info/import": func(*request) answer {
			return ok(Record{"import-methods": Record{"description": "Import methods available.", "type": "array", "value": g.methods()}})
		},
		"GET /schemas/image": func(*request) answer {
			return ok(Record{"name": "image", "properties": Record{"disk_format": Record{"enum": g.formats()}}})
		},
	} {
		g.handle("/image/v2", route, f)
	}
}

func (g glance) methods() []string {
	if g.options.NoWebDownload {
		return []string{"glance-direct"}
	}
	return []string{"glance-direct", "web-download", "copy-image"}
}

func (g glance) formats() []any {
	if g.options.RawOnly {
		return []any{nil, "raw"}
	}
	return []any{nil, "ami", "ari", "aki", "vhd", "vhdx", "vmdk", "raw", "qcow2", "vdi", "iso", "ploop"}
}

func (g glance) newImage(in Record) Record {
	return g.add("images", Record{
		"name": nil, "disk_format": nil, "container_format": nil, "visibility": "shared", "size": nil, "virtual_size": nil, "status": "queued",
		"protected": false, "min_ram": 0, "min_disk": 0, "owner": ProjectID, "os_hidden": false, "tags": []string{},
		"created_at": g.stamp(time.RFC3339), "updated_at": g.stamp(time.RFC3339),
	}.with(in))
}

func (g glance) list(q *request) answer {
	if g.staleMarker(q, "images") {
		return glanceError(http.StatusBadRequest, "No image found with ID "+q.query.Get("marker"))
	}
	list, _ := filter(q, each(g.visible(q, "images"), Record.shown))
	page, next := g.page(q, list, true)
	body := Record{"images": page, "first": "/v2/images", "schema": "/v2/schemas/images"}
	if next != "" {
		body["next"] = "/v2/images" + next
	}
	return ok(body)
}

func (g glance) create(q *request) answer {
	switch in := q.body; {
	case in["disk_format"] != nil && !slices.Contains(g.formats(), any(in.Text("disk_format"))):
		return glanceError(http.StatusBadRequest,
			fmt.Sprintf("Provided object does not match schema 'image': '%v' is not one of %v", in["disk_format"], g.formats()))
	case len(in.Text("name")) > maxText:
		return glanceError(http.StatusBadRequest, "Provided object does not match schema 'image': '"+in.Text("name")+"' is too long")
	case g.get("images", in.ID()) != nil || g.deleted[in.ID()]:
		return glanceError(http.StatusConflict, "Image ID "+in.ID()+" already exists!")
	}
	return answer{http.StatusCreated, g.newImage(q.body).shown()}
}

func (g glance) on(f func(*request, Record) answer) func(*request) answer {
	return func(q *request) answer {
		image := g.get("images", q.PathValue("id"))
		switch {
		case image == nil:
			return glanceError(http.StatusNotFound, "No image found with ID "+q.PathValue("id"))
		case q.Method == http.MethodGet:
		case image["owner"] != ProjectID:
			return glanceError(http.StatusForbidden, "You are not authorized to complete modify_image action.")
		default:
			image["updated_at"] = g.stamp(time.RFC3339)
		}
		return f(q, image)
	}
}

func (g glance) delete(_ *request, image Record) answer {
	g.remove("images", "id", image.ID())
	return answer{status: http.StatusNoContent}
}

// maxImageTags is the default of image_tag_quota.
const maxImageTags = 128

func (g glance) tag(q *request, image Record) answer {
	tag, tags := q.PathValue("tag"), image.Texts("tags")
	switch i := slices.Index(tags, tag); {
	case q.Method == http.MethodDelete && i < 0:
		return glanceError(http.StatusNotFound, "The resource could not be found.")
	case q.Method == http.MethodDelete:
		image["tags"] = slices.Delete(tags, i, i+1)
	case i < 0 && len(tags) >= maxImageTags:
		return glanceError(http.StatusRequestEntityTooLarge, "Image tag limit exceeded for image "+image.ID())
	case i < 0:
		image["tags"] = append(tags, tag)
	}
	return answer{status: http.StatusNoContent}
}

// activate does not compare the data with the format, nor does Glance. The hidden field is for tests that do.
func activate(image Record, data []byte) {
	maps.Copy(image, Record{"status": "active", "size": len(data), "_data": fmt.Sprintf("%+q", data[:min(len(data), 256)])})
}

func (g glance) upload(q *request, image Record) answer {
	if q.Header.Get("Content-Type") != "application/octet-stream" {
		return glanceError(http.StatusUnsupportedMediaType, "Invalid Content-Type "+q.Header.Get("Content-Type"))
	}
	if image["status"] != "queued" {
		return glanceError(http.StatusConflict, "Image status transition from "+image.Text("status")+" to saving is not allowed")
	}
	activate(image, q.data)
	return answer{status: http.StatusNoContent}
}

func (g glance) download(q *request, image Record) answer {
	method := q.body.Sub("method")
	source, err := http.NewRequest(http.MethodGet, method.Text("uri"), http.NoBody)
	switch {
	case method["name"] != "web-download" || g.options.NoWebDownload:
		return glanceError(http.StatusBadRequest, "Unknown import method name '"+method.Text("name")+"'.")
	case image["status"] != "queued":
		return glanceError(http.StatusConflict, "Image needs to be in 'queued' state to use 'web-download' method")
	case err != nil || source.URL.Host == "":
		return glanceError(http.StatusBadRequest, "URI for web-download does not pass filtering: "+method.Text("uri"))
	}
	maps.Copy(image, Record{"status": "importing", "os_glance_importing_to_stores": "file", "os_glance_failed_import": "", "os_glance_import_task": image.ID()})
	g.after(importTime, GlanceImport, func() {
		delete(image, "os_glance_import_task")
		image["os_glance_importing_to_stores"], image["updated_at"] = "", g.stamp(time.RFC3339)
		file := httptest.NewRecorder()
		if g.options.Files != nil {
			g.options.Files.ServeHTTP(file, source)
		}
		if file.Code != http.StatusOK || file.Body.Len() == 0 {
			image["status"], image["os_glance_failed_import"] = "queued", "file"
			return
		}
		activate(image, file.Body.Bytes())
	})
	return answer{status: http.StatusAccepted}
}
