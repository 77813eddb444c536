"""Trains a linear model with DistributedDataParallel: over NCCL on GPUs, and over Gloo on CPUs."""
import os

import torch
import torch.distributed as dist

has_gpu = torch.cuda.is_available()
device = torch.device("cuda", int(os.environ["LOCAL_RANK"])) if has_gpu else torch.device("cpu")
if has_gpu:
    torch.cuda.set_device(device)
dist.init_process_group("nccl" if has_gpu else "gloo")

torch.manual_seed(dist.get_rank())  # each rank has its own data
x = torch.randn(256, 8, device=device)
y = x.sum(dim=1, keepdim=True)
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(8, 1).to(device))
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
for _ in range(50):
    optimizer.zero_grad()
    loss = torch.nn.functional.mse_loss(model(x), y)
    loss.backward()
    optimizer.step()

if dist.get_rank() == 0:
    torch.save(model.module.state_dict(), "model.pt")
    print(f"ranks {dist.get_world_size()} loss {loss.item():.6f} on {device.type}")
dist.barrier()
dist.destroy_process_group()
