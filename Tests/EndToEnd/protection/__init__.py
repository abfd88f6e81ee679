"""The judge of the guarantee that maintenance never weakens data."""
