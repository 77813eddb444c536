gpl-slurm(1)

# NAME

gpl-slurm - run Slurm's commands on a gpl cluster

# SYNOPSIS

*gpl slurm install* _DIR_

# DESCRIPTION

*gpl slurm install* links *sbatch*, *srun*, *squeue*, *sacct*, *scancel*, *sinfo* and
*scontrol* in _DIR_ to gpl.

# SEE ALSO

*gpl-sbatch*(7), *gpl-run*(1), *gpl-pool*(1)
