"""Trains a language model with the Hugging Face Trainer. Each checkpoint has about 500 MB."""
import argparse

import torch
import transformers
from interruptions import SAVES, STEPS_PER_SAVE, Interruptions

VOCABULARY = 160_000

parser = argparse.ArgumentParser()
parser.add_argument("--peft", action="store_true")
parser.add_argument("--resume", action="store_true")
options = parser.parse_args()
torch.set_num_threads(1)
transformers.set_seed(0)

# Every step changes the whole output layer, so the weights and the optimizer's state are new in each save.
model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
    vocab_size=VOCABULARY, hidden_size=32 if options.peft else 256, intermediate_size=64, num_hidden_layers=1,
    num_attention_heads=2, attention_dropout=0.1, tie_word_embeddings=not options.peft))
if options.peft:
    import peft
    model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM", r=256, lora_alpha=256,
                                                       target_modules=["lm_head", "q_proj"]))
tokens = torch.randint(VOCABULARY, (SAVES * STEPS_PER_SAVE, 8))
interruptions = Interruptions()


class Interrupt(transformers.TrainerCallback):
    def on_step_begin(self, args, state, control, **_):
        interruptions.before_step(state.global_step)


transformers.Trainer(
    model=model, train_dataset=[{"input_ids": row, "labels": row} for row in tokens], callbacks=[Interrupt()],
    args=transformers.TrainingArguments(
        output_dir="checkpoints", num_train_epochs=1, per_device_train_batch_size=1, learning_rate=1e-3,
        save_steps=STEPS_PER_SAVE, save_total_limit=2, use_cpu=True, report_to=[], disable_tqdm=True),
).train(resume_from_checkpoint=options.resume)
with torch.no_grad():
    print("final loss", model.eval()(input_ids=tokens, labels=tokens).loss.item())
