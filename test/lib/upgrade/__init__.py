"""Writes and reads the samples of released versions (test/upgrade/README.md)."""
# SPDX-License-Identifier: Apache-2.0
