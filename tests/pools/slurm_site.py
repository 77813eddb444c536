"""A real Slurm without accounting or cgroups. Each node has two CPUs and two fake GPUs."""
import os
import stat

from conftest import eventually
from pool_site import Site, install_gpus

SLURM_CONF = """ClusterName=test
SlurmctldHost=login
SlurmUser=root
AuthType=auth/munge
AuthInfo=socket={base}/munge.socket
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
DefMemPerCPU=1000
GresTypes=gpu
StateSaveLocation={base}
SlurmctldPidFile={base}/slurmctld.pid
SlurmdPidFile={base}/%n.pid
SlurmdSpoolDir={base}/%n
SlurmdParameters=config_overrides
SchedulerParameters=sched_min_interval=0,sched_interval=1,batch_sched_delay=0,default_queue_depth=1000,bf_interval=1
NodeName=node[1-3] CPUs=2 RealMemory=4000 Gres=gpu:2
PartitionName=main Nodes=ALL Default=YES MaxTime=600
"""


class SlurmSite(Site):
    engine = "slurm"

    def start_engine(self, settings=""):
        base = self.shared / "slurm"
        base.mkdir()
        (base / "slurm.conf").write_text(SLURM_CONF.format(base=base) + settings + "\n")
        (base / "gres.conf").write_text(f"Name=gpu File={base}/nvidia[0-1]\n")
        # `ip netns exec` hides /sys/fs/cgroup, so slurmd cannot detect the version.
        (base / "cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")
        for index in range(2):
            os.mknod(base / f"nvidia{index}", stat.S_IFCHR | 0o600, os.stat("/dev/null").st_rdev)
        for host in (self.login, *self.nodes):
            host.env["SLURM_CONF"] = str(base / "slurm.conf")
        self.tool("mungekey", "-k", base / "munge.key")
        self.tool("munged", "--force", f"--socket={base}/munge.socket",
                  *(f"--{kind}-file={base}/munge.{kind}" for kind in ("key", "log", "seed", "pid")))
        self.start_controller()
        self.slurmd = {}
        for node in self.nodes:
            install_gpus(node.bin, 2)
            # Jobs inherit the login host's PATH and TMPDIR.
            node.bash(f"mount --bind {node.bin} {self.login.bin} && mount --bind {node.tmp} {self.login.tmp}",
                      check=True)
            # Killing this process kills everything on the node. The shell reaps orphans.
            self.slurmd[node.name] = self.daemon(node, node.name, "unshare", "--pid", "--kill-child", "--mount-proc",
                                                 "bash", "-c", "slurmd -D; exit")
        eventually(lambda: self.tool("sinfo", "-h", "-o", "%D %T") == "3 idle", 60, "Slurm's start")

    def start_controller(self):
        self.controller = self.daemon(self.login, "slurmctld", "slurmctld", "-D")

    def connect_laptop(self):
        super().connect_laptop()
        for slurmd in self.slurmd.values():
            self.tool("nsenter", "-t", slurmd.pid, "-m", "mount", "-t", "tmpfs", "none", self.laptop.base)

    def allocations(self, field="%i", *options):
        return self.tool("squeue", "-h", "-o", field, *options).split()
