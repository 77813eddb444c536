"""Trains a language model with Lightning. Each checkpoint has about 500 MB."""
import argparse

import lightning
import torch
from interruptions import SAVES, STEPS_PER_SAVE, Interruptions
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.loggers import CSVLogger

VOCABULARY = 160_000

parser = argparse.ArgumentParser()
parser.add_argument("--ckpt-path")
options = parser.parse_args()
torch.set_num_threads(1)
lightning.seed_everything(0)
interruptions = Interruptions()


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        # Every step changes all of these, so the weights and the optimizer's state are new in each save.
        self.words = torch.nn.Parameter(0.02 * torch.randn(VOCABULARY, 256))

    def forward(self, tokens):
        logits = torch.nn.functional.embedding(tokens[:, :-1].flatten(), self.words) @ self.words.T
        return torch.nn.functional.cross_entropy(logits, tokens[:, 1:].flatten())

    def on_train_batch_start(self, batch, index):
        interruptions.before_step(self.global_step, lambda: self.trainer.received_sigterm)

    def training_step(self, batch, index):
        loss = self(batch)
        self.log("loss", loss)
        return loss

    def configure_optimizers(self):
        return torch.optim.AdamW(self.parameters(), lr=1e-3, fused=True)


model, tokens = Model(), torch.randint(VOCABULARY, (STEPS_PER_SAVE, 8))
lightning.Trainer(
    accelerator="cpu", max_epochs=SAVES, enable_progress_bar=False, log_every_n_steps=1,
    logger=CSVLogger("checkpoints", flush_logs_every_n_steps=1),
    callbacks=[ModelCheckpoint("checkpoints", "checkpoint-{step}", monitor="step", mode="max", save_top_k=2,
                               save_last="link", auto_insert_metric_name=False, enable_version_counter=False)],
).fit(model, torch.utils.data.DataLoader(tokens), ckpt_path=options.ckpt_path)
with torch.no_grad():
    print("final loss", model(tokens).item())
