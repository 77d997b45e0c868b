import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A quota is granted anew in each period. A short one keeps a limited process from stalling for long. */
const PERIOD_US = 20_000
/** A killed process stays in its group until the kernel has freed its memory. */
const REMOVAL = { attempts: 600, pauseMs: 50 } as const
/** The subgroup in which processes start. In version 2, a group with subgroups can have no processes of its own. */
const STARTED = 'started'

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
    for (const folder of this.#folders) mkdirSync(join(folder, STARTED), { recursive: true })
    if (this.#version === 2) writeFileSync(join(this.#limiting, 'cgroup.subtree_control'), '+cpu')
  }

  /** A command that joins the group, and then becomes the command that follows it. */
  get launcher(): string[] {
    const script = 'echo $$ >"$0/cgroup.procs" && exec "$@"'
    return this.#folders.flatMap(folder => ['sh', '-c', script, join(folder, STARTED)])
  }

  /** Limits all processes together. @param cores Infinity lifts the limit. */
  limit(cores: number): void {
    this.#setQuota(this.#limiting, cores)
  }

  /** Limits each of the present processes by itself. One that starts later shares the limit of its parent. */
  limitEach(cores: number): void {
    for (const subgroup of subgroupsOf(this.#limiting)) {
      for (const pid of readFileSync(join(subgroup, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? []) {
        const own = join(this.#limiting, pid)
        if (own === subgroup) continue
        mkdirSync(own, { recursive: true })
        try {
          writeFileSync(join(own, 'cgroup.procs'), pid)
        } catch (error) {
          if (existsSync(`/proc/${pid}`)) throw error
        }
      }
    }
    for (const subgroup of subgroupsOf(this.#limiting)) this.#setQuota(subgroup, cores)
  }

  /** The processor time so far, including that of processes that have ended. */
  usedMs(): number {
    if (this.#version === 1) return Number(readFileSync(join(this.#counting, 'cpuacct.usage'), 'utf8')) / 1e6
    const statistics = readFileSync(join(this.#counting, 'cpu.stat'), 'utf8')
    return Number(/^usage_usec (\d+)$/m.exec(statistics)?.[1]) / 1e3
  }

  /** Call it after killing the processes. */
  remove(): void {
    for (const folder of this.#folders.filter(each => existsSync(each)))
      for (const group of [...subgroupsOf(folder), folder]) removeOnceEmpty(group)
  }

  get #folders(): string[] {
    return [...new Set([this.#limiting, this.#counting])]
  }

  #setQuota(group: string, cores: number): void {
    const quotaUs = Number.isFinite(cores) ? Math.round(cores * PERIOD_US) : undefined
    if (this.#version === 2) return writeFileSync(join(group, 'cpu.max'), `${quotaUs ?? 'max'} ${PERIOD_US}`)
    writeFileSync(join(group, 'cpu.cfs_period_us'), String(PERIOD_US))
    writeFileSync(join(group, 'cpu.cfs_quota_us'), String(quotaUs ?? -1))
  }
}

function subgroupsOf(group: string): string[] {
  return readdirSync(group, { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(({ name }) => join(group, name))
}

/** It blocks, so that it also works while this process exits. */
function removeOnceEmpty(group: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return rmdirSync(group)
    } catch (error) {
      if (attempt === REMOVAL.attempts) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REMOVAL.pauseMs)
    }
  }
}
