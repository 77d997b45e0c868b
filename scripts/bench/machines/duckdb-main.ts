/** A plain DuckDB of one thread on a host of a lab, which aggregates its share of TPC-H's `lineitem`. */
import { quotedString } from '@duckdb/node-api'
import { Judge } from '../tpch/judge.ts'
import { questions } from '../tpch/questions.ts'
import { serve } from './host-process.ts'

export interface Share {
  file: string
  /** From 0 to below `of`. */
  index: number
  of: number
}

const duck = await Judge.open(1)
const [totals] = questions(1)
let isPrepared = false

/** The file is sorted by this key, so that DuckDB skips the row groups of the other shares. */
async function prepare({ file, index, of }: Share): Promise<void> {
  const [[last] = []] = await duck.rows(`select max(l_orderkey) from ${quotedString(file)}`)
  const keys = Math.ceil((Number(last) + 1) / of)
  await duck.run(`create view lineitem as from ${quotedString(file)}
    where l_orderkey >= ${index * keys} and l_orderkey < ${(index + 1) * keys}`)
  isPrepared = true
}

serve(async (share: Share): Promise<{ items: number }> => {
  if (!isPrepared) await prepare(share)
  const groups = await duck.rows(totals!.sql)
  return { items: groups.reduce((sum, [, , items]) => sum + Number(items), 0) }
})
