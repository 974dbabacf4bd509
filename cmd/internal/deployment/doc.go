// Package deployment has, in its subfolders, the commands that the files in the folder deploy run. container holds the
// entry points of the images, and kubernetes the init containers and hooks of the Helm chart.
package deployment
