"""sweep_tensorflow.py RATE: fits a line with this learning rate. TensorFlow uses the job's GPU if it has one."""
import sys

import tensorflow as tf

rate = float(sys.argv[1])
x = tf.linspace(-1.0, 1.0, 256)
y = 3 * x + 1


def loss(line: tf.Variable) -> tf.Tensor:
    return tf.reduce_mean((line[0] * x + line[1] - y) ** 2)


line = tf.Variable([0.0, 0.0])
for _ in range(50):
    with tf.GradientTape() as tape:
        error = loss(line)
    line.assign_sub(rate * tape.gradient(error, line))
print(f"rate {rate} loss {float(loss(line)):.6f} on {'gpu' if tf.config.list_logical_devices('GPU') else 'cpu'}")
