"""The scenario `frameworks` runs these applications, with a Python that has their frameworks."""
