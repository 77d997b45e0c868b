import type { DetachedJob, RDD } from '../../../src/index.ts'
import { fresh, from, on, type Case, type Cases, type Input } from './case.ts'
import * as files from './file-inputs.ts'
import { drain } from './lab.ts'
import * as the from './row-inputs.ts'

/** Long enough for the exact answer. */
const APPROX_MS = 600_000
/** More elements than any input has. */
const ALL = 100_000_000

const add = (a: number, b: number): number => a + b
const ignore = (): void => {}
const result = async (job: Promise<DetachedJob<unknown>>): Promise<unknown> => await (await job).result()

/** Its baseline is the same save, not detached. */
function detachedSave<Row>(input: Input<RDD<Row>>, save: the.Save | 'saveAsTextFile', variant = ''): Case {
  return on(input, (rdd, lab) => result(rdd.detached()[save](lab.path())), `RDD.${save}${variant}`)
}

const tenth = from(the.distinctNumbers, async rdd => ({ rdd, count: Math.ceil((await rdd.count()) / 10) }))
/** A connection remembers the bad records of the files that it has read. */
const unreadCsv = from(the.csv, async (source, lab) => {
  const path = lab.path()
  await lab.fs.cpTree(source, path)
  return path
})
const buckets = fresh(10_000, 'buckets', count => count)
const datasets = fresh(50, 'datasets', (count, { mesh }) =>
  files.times(count, id => mesh.parallelize([id], 1)),
)
const lineage = fresh(30, 'steps', (count, { mesh }) =>
  files.times(count, id => id).reduce((rdd, id) => rdd.map(value => value + id), mesh.range(100)),
)

export const RDD_CASES: Cases = {
  'Mesh.range': on(the.numberCount, (count, { mesh }) => mesh.range(count).count()),
  'Mesh.parallelize': on(
    the.array,
    (rows, { mesh }) => mesh.parallelize(rows).forEach(ignore),
    'Node: clone rows',
  ),
  'Mesh.fromAsync': on(
    the.array,
    async (rows, { mesh }) => (await mesh.fromAsync(rows)).forEach(ignore),
    'Mesh.parallelize',
  ),
  'Mesh.broadcast': on(
    the.array,
    async (rows, { mesh }) => {
      const shared = mesh.broadcast(rows)
      await mesh
        .range(1)
        .map(() => shared.value.length)
        .collect()
      shared.destroy()
    },
    'Mesh.parallelize',
  ),
  'Mesh.accumulator': on(
    the.numbers,
    (rdd, { mesh }) => {
      const sum = mesh.accumulator(0)
      return rdd.forEach(value => sum.add(value))
    },
    'RDD.sum',
  ),
  'Mesh.union': on(datasets, (all, { mesh }) => mesh.union(all).count()),
  'Mesh.runJob': on(the.rows, (rdd, { mesh }) => mesh.runJob(rdd, rows => rows), 'RDD.collect'),
  'Mesh.textFile': on(
    files.file,
    (path, { mesh }) => mesh.textFile(path).forEach(ignore),
    'Node: read a file',
  ),
  'Mesh.textFile: gzip': on(files.gzipFile, (path, { mesh }) => mesh.textFile(path).forEach(ignore)),
  'Mesh.textFile: long line': on(files.longLine, (path, { mesh }) => mesh.textFile(path).collect()),
  'Mesh.textFile: files': on(files.smallFiles, (path, { mesh }) => mesh.textFile(path).collect()),
  'Mesh.textFile: paths': on(
    files.pathsOf(files.smallFiles),
    (paths, { mesh }) => mesh.textFile(paths).collect(),
    'Mesh.textFile: files',
  ),
  'Mesh.wholeTextFiles': on(
    files.smallFiles,
    (path, { mesh }) => mesh.wholeTextFiles(path).collect(),
    'Mesh.textFile: files',
  ),
  'Mesh.binaryFiles': on(
    files.smallFiles,
    (path, { mesh }) => mesh.binaryFiles(path).collect(),
    'Mesh.textFile: files',
  ),
  'Mesh.binaryRecords': on(
    files.file,
    (path, { mesh }) => mesh.binaryRecords(path, 100).forEach(ignore),
    'Mesh.textFile',
  ),
  'Mesh.jsonLines': on(
    files.file,
    (path, { mesh }) => mesh.jsonLines(path).forEach(ignore),
    'Node: parse JSON lines',
  ),
  'Mesh.jsonLines: long line': on(files.longLine, (path, { mesh }) => mesh.jsonLines(path).collect()),
  'Mesh.jsonLines: columns': on(the.wideJson, (path, { mesh }) => mesh.jsonLines(path).collect()),
  'Mesh.csv': on(the.csv, (path, { mesh }) => mesh.csv(path).forEach(ignore)),
  'Mesh.csv: columns': on(the.wideCsv, (path, { mesh }) => mesh.csv(path).collect()),
  'Mesh.csv: files': on(the.csvFiles, (path, { mesh }) => mesh.csv(path).collect()),
  'Mesh.parquet': on(the.parquet, (path, { mesh }) => mesh.parquet(path).forEach(ignore)),
  'Mesh.parquet: columns': on(the.wideParquet, (path, { mesh }) => mesh.parquet(path).collect()),
  'Mesh.parquet: files': on(the.parquetFiles, (path, { mesh }) => mesh.parquet(path).collect()),
  'Mesh.objectFile': on(the.objects, (path, { mesh }) => mesh.objectFile(path).forEach(ignore)),

  'RDD.collect': on(the.rows, rdd => rdd.collect(), 'Node: clone rows'),
  'RDD.collect: partitions': on(the.partitions, rdd => rdd.collect()),
  'RDD.collect: columns': on(the.wideRows, rdd => rdd.collect()),
  'RDD.collect: steps': on(lineage, rdd => rdd.collect()),
  'RDD.collectAsync': on(the.rows, rdd => rdd.collectAsync(), 'RDD.collect'),
  'RDD.[asyncIterator]': on(the.rows, drain, 'RDD.collect'),
  'RDD.toLocalIterator': on(the.rows, rdd => drain(rdd.toLocalIterator()), 'RDD.collect'),
  'RDD.toLocalIterator: partitions': on(
    the.partitions,
    rdd => drain(rdd.toLocalIterator()),
    'RDD.collect: partitions',
  ),
  'RDD.take': on(the.rows, rdd => rdd.take(ALL), 'RDD.collect'),
  'RDD.takeAsync': on(the.rows, rdd => rdd.takeAsync(ALL), 'RDD.collect'),
  'RDD.first': on(the.partitions, rdd =>
    rdd
      .filter(value => value < 0)
      .union(rdd)
      .first(),
  ),
  'RDD.isEmpty': on(
    the.partitions,
    rdd => rdd.filter(value => value < 0).isEmpty(),
    'RDD.collect: partitions',
  ),
  'RDD.top': on(tenth, ({ rdd, count }) => rdd.top(count)),
  'RDD.takeOrdered': on(tenth, ({ rdd, count }) => rdd.takeOrdered(count, value => -value)),
  'RDD.takeSample': on(tenth, ({ rdd, count }) => rdd.takeSample(false, count, 1)),
  'RDD.takeSample: with replacement': on(tenth, ({ rdd, count }) => rdd.takeSample(true, count, 1)),
  'RDD.count': on(the.numbers, rdd => rdd.count()),
  'RDD.countAsync': on(the.numbers, rdd => rdd.countAsync()),
  'RDD.countApprox': on(the.numbers, rdd => rdd.countApprox(APPROX_MS)),
  'RDD.countApproxDistinct': on(the.numbers, rdd => rdd.countApproxDistinct()),
  'RDD.countByValue': on(the.distinctNumbers, rdd => rdd.countByValue()),
  'RDD.countByValueApprox': on(
    the.distinctNumbers,
    rdd => rdd.countByValueApprox(APPROX_MS),
    'RDD.countByValue',
  ),
  'RDD.countByKey': on(the.pairs, rdd => rdd.countByKey(), 'RDD.collectAsMap'),
  'RDD.countByKeyApprox': on(the.pairs, rdd => rdd.countByKeyApprox(APPROX_MS), 'RDD.countByKey'),
  'RDD.collectAsMap': on(the.pairs, rdd => rdd.collectAsMap()),
  'RDD.reduceByKeyLocally': on(the.pairs, rdd => rdd.reduceByKeyLocally(add), 'RDD.collectAsMap'),
  'RDD.lookup': on(the.pairs, rdd => rdd.lookup('key 0')),
  'RDD.sum': on(the.numbers, rdd => rdd.sum(), 'Node: add numbers'),
  'RDD.sumApprox': on(the.numbers, rdd => rdd.sumApprox(APPROX_MS)),
  'RDD.mean': on(the.numbers, rdd => rdd.mean()),
  'RDD.meanApprox': on(the.numbers, rdd => rdd.meanApprox(APPROX_MS)),
  'RDD.min': on(the.numbers, rdd => rdd.min()),
  'RDD.max': on(the.numbers, rdd => rdd.max()),
  'RDD.stats': on(the.numbers, rdd => rdd.stats()),
  'RDD.stdev': on(the.numbers, rdd => rdd.stdev()),
  'RDD.variance': on(the.numbers, rdd => rdd.variance()),
  'RDD.sampleStdev': on(the.numbers, rdd => rdd.sampleStdev()),
  'RDD.sampleVariance': on(the.numbers, rdd => rdd.sampleVariance()),
  'RDD.histogram': on(the.numbers, rdd => rdd.histogram(100)),
  'RDD.histogram: buckets': on(buckets, (count, { mesh }) =>
    mesh.range(count).histogram(files.times(count, at => at ** 1.1)),
  ),
  'RDD.reduce': on(the.numbers, rdd => rdd.reduce(add), 'Node: add numbers'),
  'RDD.fold': on(the.numbers, rdd => rdd.fold(0, add)),
  'RDD.aggregate': on(the.numbers, rdd => rdd.aggregate(0, add, add)),
  'RDD.treeReduce': on(the.partitions, rdd => rdd.treeReduce(add), 'RDD.collect: partitions'),
  'RDD.treeAggregate': on(the.partitions, rdd => rdd.treeAggregate(0, add, add), 'RDD.collect: partitions'),
  'RDD.all': on(the.numbers, rdd => rdd.all(value => value >= 0)),
  'RDD.any': on(the.numbers, rdd => rdd.any(value => value < 0)),
  'RDD.forEach': on(the.numbers, rdd => rdd.forEach(ignore)),
  'RDD.foreach': on(the.numbers, rdd => rdd.foreach(ignore)),
  'RDD.forEachAsync': on(the.distinctNumbers, rdd => rdd.forEachAsync(ignore)),
  'RDD.forEachPartition': on(the.numbers, rdd => rdd.forEachPartition(values => values.forEach(ignore))),
  'RDD.foreachPartition': on(the.numbers, rdd => rdd.foreachPartition(values => values.forEach(ignore))),
  'RDD.forEachPartitionAsync': on(the.numbers, rdd =>
    rdd.forEachPartitionAsync(values => values.forEach(ignore)),
  ),
  'RDD.badRecords': on(unreadCsv, (path, { mesh }) =>
    mesh.jsonLines(path, { mode: 'dropmalformed' }).badRecords(),
  ),
  'RDD.getNumPartitions': on(files.directory, (path, { mesh }) => mesh.textFile(path).getNumPartitions()),
  'RDD.explain': on(lineage, rdd => rdd.explain()),
  'RDD.toDebugString': on(lineage, rdd => rdd.toDebugString()),
  'RDD.checkpoint': on(the.rows, (rdd, lab) => rdd.checkpoint(lab.path()), 'RDD.saveAsObjectFile'),
  'RDD.localCheckpoint': on(
    the.rows,
    async rdd => (await rdd.localCheckpoint()).unpersist(),
    'RDD.saveAsObjectFile',
  ),

  'RDD.saveAsTextFile': on(the.rows, (rdd, lab) => rdd.map(row => row.note).saveAsTextFile(lab.path())),
  'RDD.saveAsTextFile: partitions': on(the.partitions, (rdd, lab) => rdd.saveAsTextFile(lab.path())),
  'RDD.saveAsObjectFile': on(the.rows, (rdd, lab) => rdd.saveAsObjectFile(lab.path())),
  'RDD.saveAsBinaryFiles': on(the.namedContents, (rdd, lab) => rdd.saveAsBinaryFiles(lab.path())),
  'RDD.saveAsJsonLines': on(the.rows, (rdd, lab) => rdd.saveAsJsonLines(lab.path())),
  'RDD.saveAsJsonLines: partitionBy': on(the.parts, (rdd, lab) =>
    rdd.saveAsJsonLines(lab.path(), { partitionBy: ['part'] }),
  ),
  'RDD.saveAsCsv': on(the.rows, (rdd, lab) => rdd.saveAsCsv(lab.path()), 'RDD.saveAsJsonLines'),
  'RDD.saveAsCsv: columns': on(the.wideRows, (rdd, lab) => rdd.saveAsCsv(lab.path())),
  'RDD.saveAsParquet': on(the.rows, (rdd, lab) => rdd.saveAsParquet(lab.path()), 'RDD.saveAsJsonLines'),
  'RDD.saveAsParquet: columns': on(the.wideRows, (rdd, lab) => rdd.saveAsParquet(lab.path())),
  'RDD.saveAsParquet: partitionBy': on(the.parts, (rdd, lab) =>
    rdd.saveAsParquet(lab.path(), { partitionBy: ['part'] }),
  ),
  'RDD.saveAsTable': on(
    the.rows,
    (rdd, lab) => rdd.saveAsTable(the.droppedLater(lab.name(), lab)),
    'RDD.saveAsParquet',
  ),
  'RDD.saveAsTable: columns': on(the.wideRows, (rdd, lab) =>
    rdd.saveAsTable(the.droppedLater(lab.name(), lab)),
  ),

  'DetachedActions.collect': on(the.rows, rdd => result(rdd.detached().collect()), 'RDD.collect'),
  'DetachedActions.count': on(
    the.partitions,
    rdd => result(rdd.detached().count()),
    'RDD.collect: partitions',
  ),
  'DetachedActions.reduce': on(the.numbers, rdd => result(rdd.detached().reduce(add))),
  'DetachedActions.fold': on(the.numbers, rdd => result(rdd.detached().fold(0, add))),
  'DetachedActions.aggregate': on(the.numbers, rdd => result(rdd.detached().aggregate(0, add, add))),
  'DetachedActions.forEach': on(the.numbers, rdd => result(rdd.detached().forEach(ignore))),
  'DetachedActions.forEachPartition': on(the.numbers, rdd =>
    result(rdd.detached().forEachPartition(values => values.forEach(ignore))),
  ),
  'DetachedActions.saveAsTextFile': detachedSave(the.partitions, 'saveAsTextFile', ': partitions'),
  'DetachedActions.saveAsObjectFile': detachedSave(the.rows, 'saveAsObjectFile'),
  'DetachedActions.saveAsBinaryFiles': on(
    the.namedContents,
    (rdd, lab) => result(rdd.detached().saveAsBinaryFiles(lab.path())),
    'RDD.saveAsBinaryFiles',
  ),
  'DetachedActions.saveAsJsonLines': detachedSave(the.rows, 'saveAsJsonLines'),
  'DetachedActions.saveAsCsv': detachedSave(the.rows, 'saveAsCsv'),
  'DetachedActions.saveAsParquet': detachedSave(the.rows, 'saveAsParquet'),
}
