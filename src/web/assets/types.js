// The parts of the JSON API that the page uses. See docs/internals/web.md. Only the type checker reads this file.

/**
 * @typedef {{device: string?, for: string[], maintenance: boolean, from_ms: number, until_ms: number?,
 *   reason: string?}} Reservation
 * @typedef {{peer: string, id: string, state: string, part: string?, labels: Record<string, string>, closed: string?,
 *   cpus: number, cpus_held: number, memory_bytes: number?, memory_held_bytes: number, awaits_gpus: boolean,
 *   reservations: Reservation[], drain_deadlines: {device: string?, at_ms: number, by: string}[]}} Peer
 * @typedef {{headline: string, leader: string?, peers_argument: string, peers: Peer[]}} Cluster
 * @typedef {{running: number, queued: number, held: number, blocked: number, ended: number,
 *   longest_wait_ms: number?}} Counts
 */

/**
 * @typedef {"utilization_percent" | "memory_used_bytes" | "temperature_celsius" | "power_watts"} GpuQuantity
 * @typedef {{job: number?, title: string, user: string?, slice: string?, shared_memory_bytes: number?,
 *   since_ms: number?, idle_ms: number?}} Holder
 * @typedef {Record<GpuQuantity, number?> & {peer: string, peer_id: string, device: string, name: string?,
 *   memory_bytes: number?, state: string, problem: string?, problems: string[], holders: Holder[],
 *   withdrawn: string?, busy: boolean, outside_bytes: number?, reserved_for: string[],
 *   history: Record<GpuQuantity, (number | null)[]>}} Gpu
 * @typedef {{now_ms: number, span_ms: number, gpus: Gpu[]}} Gpus
 */

/**
 * @typedef {{first: number, last: number}} TaskRange
 * @typedef {{replica: number, peer: string, state: string, why: string?, port: number?, connections: number?,
 *   exposed: boolean?}} Replica
 * @typedef {{state: string, wanted: number, ready: number, restarts: number, replaced_by: number?,
 *   last_lines: string[], replicas: Replica[]}} Service
 * @typedef {{job: number, name: string?, category: string, state: string, state_text: string, why: string?,
 *   command_text: string, user: string, user_text: string?, where: string[], elapsed_ms: number?,
 *   submitted_ms: number, started_ms: number?, ended_ms: number?, outcome_text: string?, rate_text: string?,
 *   kept_text: string?, checkpoint_text: string?, tasks: number, waiting: number, under_way: number,
 *   succeeded: number, failed: number, cancelled: number, failed_tasks: TaskRange[], service: Service?}} Job
 * @typedef {Job & {readable: boolean, commit_text: string?, changes_text: string?,
 *   kind: string?, task_range: TaskRange?, asked_text: string?, folder?: string?,
 *   priority?: number, time_limit_ms?: number?, after?: {job: number, how: string}[]}} JobDetails
 * @typedef {{jobs: Job[], next_before?: number?, more?: number}} Jobs
 * @typedef {{task: number, values: [string, string][], category: string, state_text: string, outcome_text: string?,
 *   where: string[], started_ms: number?, elapsed_ms: number?, problem: string?}} Task
 * @typedef {{tasks: Task[], previous: number?, next: number?}} Tasks
 * @typedef {{headline: string, verdict: string, nearest: string?,
 *   peers: {peer: string, fits: string, reasons: {text: string}[]}[]}} Explanation
 * @typedef {{task: number, writer: string, path: string, bytes: number?, modified_ms: number?,
 *   unavailable: unknown}} File
 * @typedef {{files: File[], more: number, kept_until_ms: number?, problems: string[]}} Files
 * @typedef {{attempt: number, stream: string, skipped_bytes: number, text: string}} LogChunk
 * @typedef {{chunks: LogChunk[], cursor: string, ended: boolean, problem: string?}} Log
 */

/**
 * @typedef {{cpu_percent: number?, memory_bytes: number?, gpu_percent: number?, gpu_memory_bytes: number?}} Sample
 * @typedef {{mean_cpus: number?, peak_memory_bytes: number?, mean_gpu_percent: number?, peak_gpu_memory_bytes: number?,
 *   reserved: Amounts & {gpu_memory_bytes: number?}, unreachable: string[],
 *   idle_gpus: {peer: string, device: string, idle_ms: number}[],
 *   machines: {peer: string, history_start_ms: number, history_step_ms: number, history: Sample[]}[]}} Resources
 */

/**
 * @typedef {{number: number, engine_id: string?, state: string, status: string, worker: string?}} Allocation
 * @typedef {{name: string, engine: string, state: string, peer: string, min: number, max: number, up: number,
 *   queued: number, time_limit_ms: number?, idle_timeout_ms: number, last_event: string, last_error: string?,
 *   engine_problem: string?, allocations: Allocation[]}} Pool
 * @typedef {{gpus: number?, cpus: number?, memory_bytes: number?}} Amounts
 * @typedef {{name: string, gpu_hours: number, cpu_hours: number, recent_fraction: number, share: number,
 *   caps: Amounts, in_use: Amounts, preemptible: Amounts, queued_jobs: number}} Person
 */

export {};
