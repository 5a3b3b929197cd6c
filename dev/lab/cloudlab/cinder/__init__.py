"""Cinder, with volumes stored as files."""
