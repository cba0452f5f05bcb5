"""The fault campaign's second part: application-like clients on two gateways, judged by what one server allows."""
