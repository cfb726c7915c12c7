"""Clusters with real controllers, their loads, and the programs of other projects."""
# SPDX-License-Identifier: Apache-2.0
