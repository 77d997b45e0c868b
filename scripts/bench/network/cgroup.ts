import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A quota is granted anew in each period. A short one keeps a limited process from stalling for long. */
const PERIOD_US = 20_000
/** A killed process stays in its group until the kernel has freed its memory. */
const REMOVAL = { attempts: 200, pauseMs: 50 } as const

/** The mount points of the controllers that limit and count processor time. Version 1 may mount them apart. */
export interface CpuControllers {
  version: 1 | 2
  limiting: string
  counting: string
}

/** @param mountTable The text of `/proc/mounts`. */
export function cpuControllers(mountTable = readFileSync('/proc/mounts', 'utf8')): CpuControllers {
  const mounts = mountTable.split('\n').map(line => {
    const [, path = '', type, options = ''] = line.split(' ')
    return { path, type, options: options.split(',') }
  })
  const mountOf = (controller: string): string | undefined =>
    mounts.find(({ type, options }) => type === 'cgroup' && options.includes(controller))?.path
  const limiting = mountOf('cpu')
  const counting = mountOf('cpuacct')
  if (limiting !== undefined && counting !== undefined) return { version: 1, limiting, counting }
  const unified = mounts.find(({ type }) => type === 'cgroup2')?.path
  if (unified === undefined) throw new Error('neither cgroup v2 nor the cpu and cpuacct of v1 are mounted')
  const enabled = join(unified, 'cgroup.subtree_control')
  if (!readFileSync(enabled, 'utf8').split(/\s/).includes('cpu'))
    throw new Error(`${enabled} does not list the cpu controller`)
  return { version: 2, limiting: unified, counting: unified }
}

/** A control group that limits and counts the processor time of its processes. */
export class Cgroup {
  readonly #version: 1 | 2
  readonly #limiting: string
  readonly #counting: string

  constructor(name: string, { version, limiting, counting } = cpuControllers()) {
    this.#version = version
    this.#limiting = join(limiting, name)
    this.#counting = join(counting, name)
  }

  create(): void {
    for (const folder of this.#folders) mkdirSync(folder)
  }

  /** A command that joins the group, and then becomes the command that follows it. */
  get launcher(): string[] {
    return this.#folders.flatMap(folder => ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', folder])
  }

  /** @param cores Infinity lifts the limit. */
  limit(cores: number): void {
    const quotaUs = Number.isFinite(cores) ? Math.round(cores * PERIOD_US) : undefined
    if (this.#version === 2) return this.#set('cpu.max', `${quotaUs ?? 'max'} ${PERIOD_US}`)
    this.#set('cpu.cfs_period_us', String(PERIOD_US))
    this.#set('cpu.cfs_quota_us', String(quotaUs ?? -1))
  }

  /** The processor time so far, including that of processes that have ended. */
  usedMs(): number {
    if (this.#version === 1) return Number(readFileSync(join(this.#counting, 'cpuacct.usage'), 'utf8')) / 1e6
    const statistics = readFileSync(join(this.#counting, 'cpu.stat'), 'utf8')
    return Number(/^usage_usec (\d+)$/m.exec(statistics)?.[1]) / 1e3
  }

  /** Call it after killing the processes. It blocks, so that it also works while this process exits. */
  remove(): void {
    if (existsSync(this.#limiting)) this.limit(Infinity)
    for (const folder of this.#folders) {
      for (let attempt = 1; existsSync(folder); attempt++) {
        try {
          rmdirSync(folder)
        } catch (error) {
          if (attempt === REMOVAL.attempts) throw error
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REMOVAL.pauseMs)
        }
      }
    }
  }

  get #folders(): string[] {
    return [...new Set([this.#limiting, this.#counting])]
  }

  #set(file: string, value: string): void {
    writeFileSync(join(this.#limiting, file), value)
  }
}
