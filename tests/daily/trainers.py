"""trainers.py LIBRARY RATE STOP: trains a tiny model, and resumes from the files in `out` if there are any.

Unless STOP is 0, the first attempt fails after that many steps, which is later than its last checkpoint.
trainers.py read DIRECTORY prints each series below DIRECTORY as its library's own reader gives it.
"""
import glob
import json
import os
import pathlib
import sys
import time

os.environ.update(KERAS_BACKEND="torch", OMP_NUM_THREADS="1", HF_HUB_OFFLINE="1")


def samples():
    import torch
    torch.manual_seed(0)
    return [{"x": x, "labels": x.sum(0, keepdim=True)} for x in torch.randn(40, 3)]


def trainer(rate, stop):
    import torch
    import transformers

    class Model(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": torch.nn.functional.mse_loss(super().forward(x), labels)}

    class Stop(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            if state.global_step == stop:
                sys.exit(1)

    data = samples()
    arguments = transformers.TrainingArguments(
        "out", learning_rate=rate, optim="sgd", max_grad_norm=0, max_steps=30 if rate < 0.1 else 40,
        per_device_train_batch_size=4, logging_steps=2, eval_strategy="steps", eval_steps=5, save_steps=10,
        report_to="none", use_cpu=True, disable_tqdm=True)
    transformers.Trainer(Model(3, 1), arguments, train_dataset=data, eval_dataset=data, callbacks=[Stop()]).train(
        resume_from_checkpoint=bool(glob.glob("out/checkpoint-*")))


def lightning(rate, stop):
    import lightning as L
    import torch

    class Model(L.LightningModule):
        def __init__(self):
            super().__init__()
            self.layer = torch.nn.Linear(3, 1)

        def training_step(self, batch):
            if stop and self.global_step == stop:
                raise RuntimeError("interrupted")
            loss = torch.nn.functional.mse_loss(self.layer(batch["x"]), batch["labels"])
            self.log("train_loss", loss, on_step=True, on_epoch=True)
            return loss

        def validation_step(self, batch):
            self.log("val_loss", torch.nn.functional.mse_loss(self.layer(batch["x"]), batch["labels"]))

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), rate)

    data = torch.utils.data.DataLoader(samples(), batch_size=4)
    loggers = [L.pytorch.loggers.CSVLogger("out", "csv"), L.pytorch.loggers.TensorBoardLogger("out", "events")]
    saves = L.pytorch.callbacks.ModelCheckpoint("out/saves", save_top_k=-1)
    L.Trainer(max_epochs=4, logger=loggers, callbacks=[saves], log_every_n_steps=2, enable_progress_bar=False).fit(
        Model(), data, data, ckpt_path=max(glob.glob("out/saves/*"), default=None))


def keras(rate, stop):
    import keras
    import numpy
    keras.utils.set_random_seed(0)
    os.makedirs("out", exist_ok=True)
    x = numpy.random.randn(40, 3)
    model = keras.Sequential([keras.Input((3,)), keras.layers.Dense(1)])
    model.compile(keras.optimizers.SGD(rate), "mse", metrics=["mae"])
    ends = keras.callbacks.LambdaCallback(on_epoch_begin=lambda epoch, _: stop and epoch == stop // 10 and sys.exit(1))
    history = model.fit(x, x.sum(1), validation_split=0.2, batch_size=4, epochs=5, verbose=2, callbacks=[
        keras.callbacks.BackupAndRestore("out/backup"), keras.callbacks.CSVLogger("out/log.csv", append=True), ends])
    pathlib.Path("out/history.json").write_text(json.dumps(history.history))


def writer(rate, stop):
    from torch.utils.tensorboard import SummaryWriter
    first = 1001 if os.path.exists("out") else 1
    board = SummaryWriter(time.strftime("out/%b%d_%H-%M-%S_") + os.uname().nodename)
    for step in range(first, (stop * 50 or 2000) + 1):
        # The values after the checkpoint at step 1000 are the lowest, but the resumed run replaces them.
        loss = 50 if step == 503 else 1e-6 if stop and step > 1000 else 1 / (1 + rate * step)
        board.add_scalar("train/loss", loss, step)
        if step % 200 == 0:
            board.add_scalar("val/loss", loss + step * 1e-4, step // 200)
            board.add_scalars("acc", {"top1": 1 - loss, "top5": 1 - loss / 5}, step)
    board.close()
    time.sleep(1)
    sys.exit(stop != 0)


def read(directory):
    """Maps each file, in the order of writing, to its series."""
    import csv
    import transformers
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
    files = {}
    for path in sorted(pathlib.Path(directory).rglob("*"), key=lambda each: each.stat().st_mtime_ns):
        rows = []
        if "tfevents" in path.name:
            events = EventAccumulator(str(path), {"scalars": 0}).Reload()
            rows = [{"step": each.step, tag: each.value}
                    for tag in events.Tags()["scalars"] for each in events.Scalars(tag)]
        elif path.name == "trainer_state.json":
            rows = transformers.TrainerState.load_from_json(str(path)).log_history
        elif path.suffix == ".csv":
            rows = [{key: float(text) for key, text in row.items() if text} for row in csv.DictReader(path.open())]
        elif path.name == "history.json":
            rows = [{"step": index, key: value}
                    for key, values in json.loads(path.read_text()).items() for index, value in enumerate(values)]
        for row in rows:
            for name in row.keys() - {"step", "epoch"}:
                series = files.setdefault(str(path), {}).setdefault(name, [])
                series.append([row.get("step", row.get("epoch")), row[name]])
    print(json.dumps(files))


if sys.argv[1] == "read":
    read(sys.argv[2])
else:
    globals()[sys.argv[1]](float(sys.argv[2]), 0 if os.path.exists("out") else int(sys.argv[3]))
