// Computes y = a * x + y in a CUDA kernel, or on the CPU if the job has no NVIDIA GPU.
#include <cuda_runtime.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

__global__ void saxpy(int n, float a, const float* x, float* y) {
  const int i = blockIdx.x * blockDim.x + threadIdx.x;
  if (i < n) y[i] += a * x[i];
}

static void check(cudaError_t status) {
  if (status == cudaSuccess) return;
  std::fprintf(stderr, "CUDA error: %s\n", cudaGetErrorString(status));
  std::exit(1);
}

static void saxpy_on_gpu(int n, float a, const float* x, float* y) {
  const size_t bytes = n * sizeof(float);
  float* device_x = nullptr;
  float* device_y = nullptr;
  check(cudaMalloc(&device_x, bytes));
  check(cudaMalloc(&device_y, bytes));
  check(cudaMemcpy(device_x, x, bytes, cudaMemcpyHostToDevice));
  check(cudaMemcpy(device_y, y, bytes, cudaMemcpyHostToDevice));
  saxpy<<<(n + 255) / 256, 256>>>(n, a, device_x, device_y);
  check(cudaGetLastError());
  check(cudaMemcpy(y, device_y, bytes, cudaMemcpyDeviceToHost));
  check(cudaFree(device_x));
  check(cudaFree(device_y));
}

int main() {
  const int n = 1 << 20;
  std::vector<float> x(n, 1.0f), y(n, 2.0f);
  int gpus = 0;
  const cudaError_t status = cudaGetDeviceCount(&gpus);
  // A job that was given a GPU must not fall back to the CPU.
  const char* assigned = std::getenv("GPL_GPUS");
  if (assigned != nullptr && std::strncmp(assigned, "cuda", 4) == 0) check(status);
  if (status == cudaSuccess) {
    saxpy_on_gpu(n, 3.0f, x.data(), y.data());
  } else {
    std::fprintf(stderr, "no GPU: %s\n", cudaGetErrorString(status));
    for (int i = 0; i < n; ++i) y[i] += 3.0f * x[i];
  }
  double sum = 0;
  for (const float value : y) sum += value;
  std::printf("mean %g on %s\n", sum / n, status == cudaSuccess ? "gpu" : "cpu");
  return sum == 5.0 * n ? 0 : 1;
}
