import { appendFileSync, existsSync, readFileSync } from 'node:fs'

/** One task attempt, as recorded by `recordAttempt`. */
export interface Attempt {
  stage: string
  partition: number
  /** The pid of the peer that ran the attempt. */
  pid: number
}

/**
 * Call this inside a closure to record which peer runs the task. It appends a line to a file that all peers of a local
 * cluster can write.
 */
export function recordAttempt(path: string, stage: string, partition: number): void {
  appendFileSync(path, `${stage} ${partition} ${peerPid()}\n`)
}

/** Inside a closure, returns the pid of the peer. The worker is a thread or a child process of that peer. */
export function peerPid(): number {
  const { isMainThread } = process.getBuiltinModule('node:worker_threads')
  return isMainThread ? process.ppid : process.pid
}

export function readAttempts(path: string): Attempt[] {
  if (!existsSync(path)) return []
  return readFileSync(path, 'utf8')
    .split('\n')
    .filter(line => line !== '')
    .map(line => {
      const [stage = '', partition = '', pid = ''] = line.split(' ')
      return { stage, partition: Number(partition), pid: Number(pid) }
    })
}

/** Groups the attempts of a stage by partition, in start order. */
export function byPartition(attempts: readonly Attempt[], stage: string): Map<number, Attempt[]> {
  const found = new Map<number, Attempt[]>()
  for (const attempt of attempts) {
    if (attempt.stage !== stage) continue
    const known = found.get(attempt.partition)
    if (known === undefined) found.set(attempt.partition, [attempt])
    else known.push(attempt)
  }
  return found
}

/**
 * Counts the repeated attempts of a stage on surviving peers. Only a dead peer's partitions should run again, but an
 * overloaded machine may cause one or two speculative attempts.
 */
export function repeatsElsewhere(path: string, stage: string, dead: number): number {
  const living = [...byPartition(readAttempts(path), stage).values()].map(
    attempts => attempts.filter(({ pid }) => pid !== dead).length,
  )
  return living.reduce((sum, count) => sum + Math.max(count - 1, 0), 0)
}
