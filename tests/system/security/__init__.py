"""TLS, authentication and authorization."""
