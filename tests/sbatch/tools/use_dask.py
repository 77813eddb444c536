"""Starts two Dask workers as batch jobs."""
from dask_jobqueue import SLURMCluster
from distributed import Client
from payload import square

with SLURMCluster(cores=1, memory="1GB", interface="eth0", scheduler_options={"dashboard": False}) as cluster:
    cluster.scale(jobs=2)
    with Client(cluster) as client:
        client.wait_for_workers(2, timeout=120)
        assert client.gather(client.map(square, range(4))) == [0, 1, 4, 9]
