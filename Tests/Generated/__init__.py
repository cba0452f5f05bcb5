"""A seeded generator of schemas and workloads, and the oracles that judge a cluster by them. Nothing here shares code with the product.

schema, statements and workload generate. apply, replay, kills and admin judge. load runs beside the fault campaign.
"""
