// Package helm tests the chart in scripts/helm/grove without a Kubernetes cluster. Helm's engine
// renders it, Kubernetes' types decode the result strictly, and Docker runs its pods as a kubelet
// would.
package helm
