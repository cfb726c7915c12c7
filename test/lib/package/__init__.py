"""Debian systems in directories, on which the packages and images are tested."""
# SPDX-License-Identifier: Apache-2.0
