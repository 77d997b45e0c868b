import type { Mesh } from '../../../src/node/index.ts'
import type { InputName } from './inputs.ts'

export interface JobContext {
  mesh: Mesh
  /** The build's `shoal` command. */
  program: string
  /** The local folder of the inputs. */
  inputs: string
  /** 0 in the first run. */
  round: number
}

/** Work that both builds do. Its module may import only types from `src`, so that a client loads only its own build. */
export interface Job {
  name: string
  /** It is stored in the mesh as `/NAME`. */
  input?: InputName
  /** Runs once, before the first run. */
  prepare?(context: JobContext): Promise<unknown>
  /** Only this is measured. @returns the answer, unless the job has `answer` */
  run(context: JobContext): Promise<unknown>
  /** Reads what the runs have stored, after the last one. */
  answer?(context: JobContext): Promise<unknown>
}

/** A repeated query would otherwise reuse the steps of the run before. */
export const NO_REUSE = { tuning: { reuse: false } } as const

export function query(mesh: Mesh, sql: string): Promise<unknown[]> {
  return mesh.sql(sql, { ...NO_REUSE, asText: true }).collect()
}

/** Repeats small work, so that a slowdown of it stands out from the noise. */
export async function times(count: number, work: (index: number) => Promise<unknown>): Promise<unknown[]> {
  const answers: unknown[] = []
  for (let index = 0; index < count; index++) answers.push(await work(index))
  return answers
}

/** A checksum of all values of a table, in any order of its rows. */
export function checksum(mesh: Mesh, table: string): Promise<unknown> {
  return query(mesh, `select count(*) as rows, sum(hash(t)) as hash from ${table} t`)
}
