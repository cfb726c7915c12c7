"""The larger rules of tools/layout.py, one in each module."""
# SPDX-License-Identifier: Apache-2.0
