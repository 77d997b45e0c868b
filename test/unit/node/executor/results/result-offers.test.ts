import { describe, expect, test } from 'vitest'
import { asPeerId, ShoalError } from '../../../../../src/base/index.ts'
import { ResultOffers } from '../../../../../src/node/executor/results/result-offers.ts'
import type { Deliver } from '../../../../../src/node/access/mesh-access.ts'
import { JOBS, type ResultOffer } from '../../../../../src/rdd/index.ts'

const owner = { requester: { client: 'client', relay: 'relay', epoch: 0 } }
const offerOf = (partition: number, inline = new Uint8Array(8)): ResultOffer => ({
  id: { stage: 0, partition, attempt: 0, term: 1 },
  checksum: 1,
  sizeBytes: inline.byteLength,
  rows: 1,
  inline,
})

/** The requester accepts even partitions. Records the partitions of each message. */
function scene(answer?: () => boolean[]): { offers: ResultOffers; messages: number[][] } {
  const messages: number[][] = []
  const deliver: Deliver = (_to, type, head) => {
    const { results } = head as { results: ResultOffer[] }
    messages.push(results.map(({ id }) => id.partition))
    const taken = answer?.() ?? results.map(({ id }) => id.partition % 2 === 0)
    return Promise.resolve(type.reply.parse({ taken }))
  }
  return { offers: new ResultOffers(asPeerId('executor'), deliver), messages }
}

describe('ResultOffers', () => {
  test("results are batched until a job's last task ends, and each offer gets its own reply", async () => {
    const { offers, messages } = scene()
    const answers = [
      offers.offer(owner, 's/1', offerOf(0), true),
      offers.offer(owner, 's/2', offerOf(7), false),
      offers.offer(owner, 's/1', offerOf(1), true),
      offers.offer(owner, 's/1', offerOf(2), false),
    ]
    expect(await Promise.all(answers)).toEqual([true, false, false, true])
    expect(messages).toEqual([[7], [0, 1, 2]])
  })

  test('a result is offered by itself after a short delay if no others arrive', async () => {
    const { offers, messages } = scene()
    expect(await offers.offer(owner, 's/1', offerOf(4), true)).toBe(true)
    expect(messages).toEqual([[4]])
  })

  test('batches respect the limits on result count and bytes', async () => {
    const many = scene()
    await Promise.all(
      Array.from({ length: 2 * JOBS.offersMax }, (_, partition) =>
        many.offers.offer(owner, 's/1', offerOf(partition), true),
      ),
    )
    expect(many.messages.map(({ length }) => length)).toEqual([JOBS.offersMax, JOBS.offersMax])
    const large = scene()
    const bytes = new Uint8Array(JOBS.inlineResultBytes)
    await Promise.all(
      Array.from({ length: 8 }, (_, partition) =>
        large.offers.offer(owner, 's/1', offerOf(partition, bytes), true),
      ),
    )
    expect(large.messages.map(({ length }) => length)).toEqual([4, 4])
  })

  test('all offers of a batch fail if the requester is unreachable or its reply has the wrong length', async () => {
    const gone = new ResultOffers(asPeerId('executor'), () =>
      Promise.reject(new ShoalError('UNREACHABLE', { peer: 'relay' })),
    )
    const lost = [gone.offer(owner, 's/1', offerOf(0), true), gone.offer(owner, 's/1', offerOf(1), false)]
    for (const offer of lost) await expect(offer).rejects.toMatchObject({ code: 'UNREACHABLE' })
    const short = scene(() => [true])
    const both = [
      short.offers.offer(owner, 's/1', offerOf(0), true),
      short.offers.offer(owner, 's/1', offerOf(1), false),
    ]
    for (const offer of both) await expect(offer).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
  })
})
