"""Containers and pods as processes in network namespaces."""
# SPDX-License-Identifier: Apache-2.0
