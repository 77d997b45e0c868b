import { setTimeout as sleep } from 'node:timers/promises'
import { BenchMesh } from './bench-mesh.ts'
import { median, ms, quantile, timeMs, type Figures } from './figures.ts'

const PEERS = 5
/** V8 has compiled what a small job needs only after some hundred of them; until then each takes half as long again. */
const WARM_UP = 800
const JOBS = 200
const TASKS = 1_000
const WARM_UP_ROUNDS = 10
const ROUNDS = 7

/** What a job and a task cost beyond their work, from an attached client. */
export async function latency(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: PEERS, workers: 1 })
  const { mesh } = bench
  const first = await timeMs(() => mesh.range(0, 8, 1, 8).count())
  const early: number[] = []
  for (let i = 0; i < WARM_UP; i++) early.push(await timeMs(() => mesh.range(0, 8, 1, 8).count()))

  const empty: number[] = []
  const mapped: number[] = []
  for (let i = 0; i < JOBS; i++) {
    empty.push(await timeMs(() => mesh.range(0, 8, 1, 8).count()))
    mapped.push(
      await timeMs(() =>
        mesh
          .range(0, 8, 1, 8)
          .map(x => x + i)
          .sum(),
      ),
    )
  }
  const p50 = median(empty)
  figures.add({ name: 'first job of a fresh client and mesh', value: ms(first) })
  figures.add({
    name: 'empty 8-partition job',
    value: `p50 ${ms(p50)}, p95 ${ms(quantile(empty, 0.95))}`,
    score: p50,
    target: { atMost: 5 },
  })
  figures.add({
    name: `the same, of the first ${JOBS} of a fresh mesh`,
    value: `p50 ${ms(median(early.slice(0, JOBS)))}`,
  })
  figures.add({
    name: 'the same with one closure',
    value: `p50 ${ms(median(mapped))}, p95 ${ms(quantile(mapped, 0.95))}`,
  })

  const many: number[] = []
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++) {
    many.push(await timeMs(() => mesh.range(0, TASKS, 1, TASKS).count()))
  }
  const perTask = median(many.slice(WARM_UP_ROUNDS)) / TASKS
  figures.add({
    name: `trivial task, one of ${TASKS}`,
    value: ms(perTask),
    score: perTask,
    target: { atMost: 0.3 },
  })
  await besideLongTasks(figures, bench)
}

/** Small work while another program's tasks of 15 s occupy every worker. The first run includes starting the extra workers. */
async function besideLongTasks(figures: Figures, bench: BenchMesh): Promise<void> {
  const { mesh } = bench
  await mesh.execute('create table six as from range(6)')
  const works = {
    query: () => mesh.sql('select range % 2, count(*) from six group by 1').collect(),
    'RDD job': () =>
      mesh
        .range(1_000)
        .map(n => n % 7)
        .distinct()
        .collect(),
  }
  for (const [name, work] of Object.entries(works)) {
    const thrice = async (): Promise<number[]> => [await timeMs(work), await timeMs(work), await timeMs(work)]
    const alone = median(await thrice())
    await using other = await bench.attach()
    const stop = new AbortController()
    const long = other
      .range(0, 64, 1, 64)
      .map(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15_000))
      .count({ signal: stop.signal })
      .catch(() => undefined)
    await sleep(3_000)
    const beside = await thrice()
    stop.abort()
    await long
    figures.add({
      name: `small ${name} beside long tasks, three runs against alone`,
      value: beside.map(each => ms(each)).join(', '),
      against: ms(alone),
      score: Math.max(...beside) - alone,
      target: { atMost: 2_000 },
    })
  }
}
