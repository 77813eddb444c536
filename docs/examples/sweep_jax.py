"""sweep_jax.py RATE: fits a line with this learning rate. JAX uses the job's GPU if it has one."""
import sys

import jax
import jax.numpy as jnp

rate = float(sys.argv[1])
x = jnp.linspace(-1, 1, 256)
y = 3 * x + 1


def loss(line: jax.Array) -> jax.Array:
    return jnp.mean((line[0] * x + line[1] - y) ** 2)


gradient = jax.jit(jax.grad(loss))
line = jnp.zeros(2)
for _ in range(50):
    line -= rate * gradient(line)
print(f"rate {rate} loss {loss(line):.6f} on {jax.default_backend()}")
