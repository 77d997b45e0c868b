import assert from 'node:assert/strict'
import { hasCode } from '../../src/base/errors.ts'
import { below, pick } from '../../src/base/random.ts'
import { pack, unpack } from '../../src/base/transport/wire.ts'
import { LocalFiles } from '../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../src/rdd/local/local-runner.ts'
import { decodePlan, encodePlan } from '../../src/rdd/messages/plan-codec.ts'
import { explain } from '../../src/rdd/plan/explain.ts'
import type { Plan } from '../../src/rdd/plan/plan.ts'
import { damaged, strange } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'
import { SqlContext } from '../../src/sql/index.ts'

let known: Promise<Uint8Array[]> | undefined

/** Runs actions with a variety of operators, and returns their encoded plans. */
async function encodedPlans(): Promise<Uint8Array[]> {
  const plans: Uint8Array[] = []
  const files = new LocalFiles({ '/t': 'a\nb\n', '/c.csv': 'a,b\n1,2\n' })
  const inner = new LocalRunner({ files })
  const mesh = new SqlContext({
    runner: {
      run(plan, options) {
        plans.push(encodePlan(plan))
        return inner.run(plan, options)
      },
      forget() {},
    },
    files,
    defaultPartitions: 3,
  })
  const pairs = mesh.textFile('/t').map((line): [string, number] => [line, 1])
  const numbers = mesh.range(0, 20, 1, 4)
  await pairs
    .reduceByKey((a, b) => a + b)
    .sortByKey()
    .cache()
    .collect()
  await pairs.join(mesh.csv('/c.csv').map((row): [string, string] => [row[0]!, row[1]!])).count()
  await numbers.zip(numbers).coalesce(2).take(3)
  await numbers
    .cartesian(numbers)
    .union(mesh.parallelize([[1, 2]] as [number, number][]))
    .count()
  await numbers.saveAsCsv('/out')
  return plans
}

/** Unexpected values that another version or a faulty peer might send in any field. */
const STRANGE: readonly unknown[] = [-1, 0, 1, 2, 5, 1.5, 2 ** 31, 2 ** 53, '', 'range', null, true, [], {}]

/** A mutated plan is either rejected with BAD_MESSAGE, or can be split into stages and encoded again. */
export const planCodec: FuzzTarget = {
  name: 'plans',
  async play(random) {
    known ??= encodedPlans()
    const encoded = pick(random, await known)!
    const given =
      below(random, 4) === 0 ? damaged(random, encoded) : pack(strange(random, unpack(encoded), STRANGE))
    let plan: Plan
    try {
      plan = decodePlan(given)
    } catch (error) {
      if (hasCode(error, 'BAD_MESSAGE')) return
      throw error
    }
    assert.ok(explain(plan).length > 0)
    const again = encodePlan(plan)
    assert.equal(hexOf(encodePlan(decodePlan(again))), hexOf(again))
  },
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
