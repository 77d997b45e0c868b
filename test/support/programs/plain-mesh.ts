/** The reference implementation: RDDs as plain iterators. It calls functions directly, and serializes nothing. */

// oxlint-disable-next-line typescript/no-explicit-any -- Programs are untyped JavaScript.
type Row = any
type Fn = (...args: Row[]) => Row
type Partition = () => IteratorObject<Row>
/** The shuffles of one action: an RDD that the action uses twice is shuffled once. */
type Shuffles = Map<PlainRdd, Row[]>

const stored = (rows: Row[]): Partition => rows.values.bind(rows)
const rowsOf = (partitions: Partition[]): IteratorObject<Row> => partitions.values().flatMap(open => open())

function groups(pairs: Iterable<Row>): Map<Row, Row[]> {
  const grouped = Map.groupBy(pairs, ([key]) => key)
  return new Map(grouped.entries().map(([key, group]) => [key, group.map(([, value]) => value)]))
}

class PlainRdd {
  readonly #plan: (shuffles: Shuffles) => Partition[]
  #isPersisted = false
  #cached: Partition[] | undefined
  readonly #files: Map<string, string[]>

  constructor(files: Map<string, string[]>, plan: (shuffles: Shuffles) => Partition[]) {
    this.#files = files
    this.#plan = plan
  }

  /** The first action caches all elements of a persisted RDD, even if it reads only a few. */
  #partitions(shuffles: Shuffles): Partition[] {
    if (!this.#isPersisted) return this.#plan(shuffles)
    return (this.#cached ??= this.#plan(shuffles).map(open => stored([...open()])))
  }

  #rows(shuffles: Shuffles = new Map()) {
    return rowsOf(this.#partitions(shuffles))
  }

  #derive(plan: (shuffles: Shuffles) => Partition[]) {
    return new PlainRdd(this.#files, plan)
  }

  /** Returns a single partition, because generated programs do not depend on how a shuffle distributes rows. */
  #shuffle(fn: (rows: Row[], shuffles: Shuffles) => Iterable<Row>) {
    const result: PlainRdd = this.#derive(shuffles => {
      if (!shuffles.has(result)) shuffles.set(result, [...fn([...this.#rows(shuffles)], shuffles)])
      return [stored(shuffles.get(result)!)]
    })
    return result
  }

  #save(path: string, lineOf: Fn) {
    this.#files.set(
      path,
      Array.from(this.#rows(), row => lineOf(row)),
    )
  }

  mapPartitions = (fn: Fn) =>
    this.#derive(shuffles => this.#partitions(shuffles).map(open => () => Iterator.from(fn(open()))))
  map = (fn: Fn) => this.mapPartitions(rows => rows.map((row: Row) => fn(row)))
  filter = (fn: Fn) => this.mapPartitions(rows => rows.filter((row: Row) => fn(row)))
  flatMap = (fn: Fn) => this.mapPartitions(rows => rows.flatMap((row: Row) => fn(row)))
  keyBy = (fn: Fn) => this.map(row => [fn(row), row])
  keys = () => this.map(([key]) => key)
  values = () => this.map(([, value]) => value)
  mapValues = (fn: Fn) => this.map(([key, value]) => [key, fn(value)])
  flatMapValues = (fn: Fn) => this.flatMap(([key, value]) => Iterator.from(fn(value)).map(one => [key, one]))
  coalesce = (_one: 1) =>
    this.#derive(shuffles => {
      const partitions = this.#partitions(shuffles)
      return [() => rowsOf(partitions)]
    })
  union = (other: PlainRdd) =>
    this.#derive(shuffles => [...this.#partitions(shuffles), ...other.#partitions(shuffles)])
  zip = (other: PlainRdd) =>
    this.#derive(shuffles => {
      const others = other.#partitions(shuffles)
      return this.#partitions(shuffles).map((open, at) => () => {
        const right = others[at]!()
        return open().map(row => [row, right.next().value])
      })
    })

  repartition = () => this.#shuffle(rows => rows)
  distinct = () => this.#shuffle(rows => new Set(rows))
  sortBy = (fn: Fn) => this.#shuffle(rows => rows.toSorted((a, b) => fn(a) - fn(b)))
  groupByKey = () => this.#shuffle(groups)
  reduceByKey = (fn: Fn) => this.groupByKey().mapValues(values => values.reduce((a: Row, b: Row) => fn(a, b)))
  join = (other: PlainRdd) =>
    this.#shuffle((rows, shuffles) => {
      const right = groups(other.#rows(shuffles))
      return rows.flatMap(([key, value]) => (right.get(key) ?? []).map(match => [key, [value, match]]))
    })

  cache = () => this.persist()
  persist() {
    this.#isPersisted = true
    return this
  }
  unpersist() {
    this.#isPersisted = false
    this.#cached = undefined
    return this
  }

  collect = () => [...this.#rows()]
  take = (count: number) => [...this.#rows().take(count)]
  count = () => this.collect().length
  sum = () => this.#rows().reduce((a, b) => a + b, 0)
  aggregate = (zero: Row, add: Fn) => this.#rows().reduce((total, row) => add(total, row), zero)
  forEach = (fn: Fn) => this.#rows().forEach(row => fn(row))
  saveAsTextFile = (path: string) => this.#save(path, String)
  saveAsJsonLines = (path: string) => this.#save(path, JSON.stringify)
  saveAsCsv = (path: string) => this.#save(path, row => Object.values(row).join())
  saveAsParquet = this.saveAsJsonLines
  saveAsObjectFile = this.saveAsJsonLines
}

export function plainMesh() {
  const files = new Map<string, string[]>()
  const parallelize = (rows: Row[], count: number) => {
    const cut = (at: number) => Math.floor((at * rows.length) / count)
    const partitions = Array.from({ length: count }, (_, at) => stored(rows.slice(cut(at), cut(at + 1))))
    return new PlainRdd(files, () => partitions)
  }
  const textFile = (path: string) => parallelize(files.get(path)!, 1)
  const records = (path: string) => textFile(path).map(JSON.parse)
  return {
    parallelize,
    textFile,
    parquet: records,
    objectFile: records,
    accumulator: (value: number) => ({
      value,
      add(term: number) {
        this.value += term
      },
    }),
  }
}
