import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { RDD } from '../../../../src/rdd/index.ts'

/** The doc comments of RDD are its reference. test/e2e/docs/examples.slow.test.ts runs their examples. */

const read = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')
const METHODS = Object.getOwnPropertyNames(RDD.prototype).filter(name => name !== 'constructor')
/** A doc comment of a member, and the name of that member. */
const DOCUMENTED = /^ {2}\/\*\*((?:(?!\*\/)[^])*)\*\/\n {2}(?:async |get )?(\w+)[<(]/gm
const KIND = /\b(?:(?:Lazy|Action); (?:shuffles|does not shuffle)|Runs no job)\b/

/** Public methods of pyspark.RDD 4.0. */
const PYSPARK =
  `aggregate aggregateByKey barrier cache cartesian checkpoint cleanShuffleDependencies coalesce cogroup collect
collectAsMap collectWithJobGroup combineByKey context count countApprox countApproxDistinct countByKey countByValue distinct
filter first flatMap flatMapValues fold foldByKey foreach foreachPartition fullOuterJoin getCheckpointFile getNumPartitions
getResourceProfile getStorageLevel glom groupBy groupByKey groupWith histogram id intersection isCheckpointed isEmpty
isLocallyCheckpointed join keyBy keys leftOuterJoin localCheckpoint lookup map mapPartitions mapPartitionsWithIndex
mapPartitionsWithSplit mapValues max mean meanApprox min name partitionBy persist pipe randomSplit reduce reduceByKey
reduceByKeyLocally repartition repartitionAndSortWithinPartitions rightOuterJoin sample sampleByKey sampleStdev
sampleVariance saveAsHadoopDataset saveAsHadoopFile saveAsNewAPIHadoopDataset saveAsNewAPIHadoopFile saveAsPickleFile
saveAsSequenceFile saveAsTextFile setName sortBy sortByKey stats stdev subtract subtractByKey sum sumApprox take takeOrdered
takeSample toDF toDebugString toLocalIterator top treeAggregate treeReduce union unpersist values variance withResources zip
zipWithIndex zipWithUniqueId`.split(/\s+/)

test('every method has an example, and says whether it is lazy and whether it shuffles', () => {
  const complete = [...read('src/rdd/dataset/rdd.ts').matchAll(DOCUMENTED)]
    .filter(
      ([, comment]) => comment!.includes('@example') && KIND.test(comment!.replaceAll(/\s*\n *\* */g, ' ')),
    )
    .map(([, , name]) => name)
  expect(METHODS.length).toBeGreaterThan(100)
  expect(METHODS.filter(name => !complete.includes(name))).toEqual([])
})

test('every method of PySpark exists, or docs/from-spark.md names it', () => {
  const page = read('docs/from-spark.md')
  const missing = PYSPARK.filter(name => !METHODS.includes(name))
  // The page names the four saves to Hadoop's formats together.
  expect(missing.filter(name => !name.includes('Hadoop') && !page.includes(`\`${name}\``))).toEqual([])
})
