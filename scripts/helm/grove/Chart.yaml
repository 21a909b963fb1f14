apiVersion: v2
name: grove
description: A clustered token store with Vault's API
type: application
version: 0.10.0
appVersion: "0.10.0"
kubeVersion: ">= 1.30.0-0"
