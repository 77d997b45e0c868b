import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { CLIENT } from '../network/lab.ts'
import { Contender, keptContender } from './contender.ts'

/** Meshes that outlive the benchmark, for profiling. A folder describes them, and holds the sources of the release. */

export const KEPT_ACTIONS = ['restart', 'quotas-on', 'quotas-off', 'remove'] as const
export type KeptAction = (typeof KEPT_ACTIONS)[number]

const DESCRIPTION = 'meshes.json'

/** The options that decide which data the meshes hold. */
const keptData = z.object({
  scale: z.number(),
  tpcdsScale: z.number(),
  tpch: z.string().exactOptional(),
  tpcds: z.string().exactOptional(),
})
type KeptData = z.infer<typeof keptData>

const description = z.object({ data: keptData, contenders: z.array(keptContender) })

export function keep(folder: string, contenders: readonly Contender[], data: KeptData): void {
  const kept = { data, contenders: contenders.map(contender => contender.keep()) }
  writeFileSync(join(folder, DESCRIPTION), JSON.stringify(kept, undefined, 2))
  const again = `npm run bench -- machines --kept ${folder}`
  console.log(`  The meshes are kept for twelve hours.
    ${again} --match 'tpch/q5$' --alone --steps --explain
      runs jobs again, from a new client with the sources as they are then
    ${again} --kept-action ${KEPT_ACTIONS.join('|')}
      restarts this checkout's peers on their data, switches all quotas, or removes everything`)
  for (const [at, { name, lab, program }] of contenders.entries()) {
    const script = join(folder, `client-${at + 1}`)
    const words = lab.launcher(CLIENT).map(word => `'${word.replaceAll("'", `'\\''`)}'`)
    writeFileSync(script, `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`, { mode: 0o755 })
    console.log(`    ${script} ${nodeOf(program)} ${program} status
      runs a command on the client's host of ${name}, whose logs are in ${lab.directory}`)
  }
}

export function reopen(folder: string): { data: KeptData; contenders: Contender[] } {
  const { data, contenders } = description.parse(JSON.parse(readFileSync(join(folder, DESCRIPTION), 'utf8')))
  return { data, contenders: contenders.map(kept => Contender.reopen(kept)) }
}

export async function perform(action: KeptAction, folder: string): Promise<void> {
  for (using contender of reopen(folder).contenders) {
    if (action === 'remove') contender.lab.remove()
    else if (action !== 'restart') contender.setQuotas(action === 'quotas-on')
    else if (contender.setup.program === undefined) await contender.restart()
  }
  if (action === 'remove') rmSync(folder, { recursive: true })
}
