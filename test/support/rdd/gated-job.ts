import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Mesh } from '../../../src/index.ts'
import { uniquePath } from '../unique-path.ts'
import { tempFolder } from '../temp-folder.ts'

/**
 * Starts a job whose progress the test controls: each task of the first stage waits for a file. The second stage has
 * two tasks.
 */
export async function gatedJob(mesh: Mesh, tasks: number) {
  const folder = await tempFolder('gates')
  const gates = folder.path
  const name = uniquePath('gated').slice(1)
  const stop = new AbortController()
  const counts = mesh
    .range(0, tasks, 1, tasks)
    .mapAsync(async task => {
      const { existsSync, readdirSync, renameSync } = process.getBuiltinModule('node:fs')
      while (!existsSync(`${gates}/${task}`)) {
        await new Promise(done => setTimeout(done, 50))
        // Any running task may take a ticket, because a specific task might still be queued behind the blocked ones.
        const ticket = readdirSync(gates).find(file => file.startsWith('ticket'))
        try {
          if (ticket !== undefined) renameSync(`${gates}/${ticket}`, `${gates}/${task}`)
        } catch {
          // Another task took the ticket first.
        }
      }
      return [task % 2, 1] as [number, number]
    })
    .reduceByKey((a, b) => a + b, 2)
    .values()
    .sum({ name, signal: stop.signal })
  const settled = counts.catch(() => undefined)
  const letThrough = async (count: number): Promise<void> => {
    for (let ticket = 0; ticket < count; ticket++) await writeFile(join(gates, `ticket-${ticket}`), '')
  }
  return {
    name,
    letThrough,
    async finish() {
      for (let task = 0; task < tasks; task++) await writeFile(join(gates, `${task}`), '')
      expect(await counts).toBe(tasks)
    },
    async [Symbol.asyncDispose]() {
      stop.abort()
      await settled
      await folder[Symbol.asyncDispose]()
    },
  }
}
