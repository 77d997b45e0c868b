import { cumeDist, ntile, percentRank, type DataFrame } from '../../../src/index.ts'
import { aggregateCases, columnCases, stepCases, type Result } from '../case.ts'
import { table } from '../tables.ts'

const PAIRS = {
  nulls: [
    [null, 1],
    [1, null],
  ],
  single: [[-2.5, 1]],
  two: [
    [1, 5],
    [2, 3],
  ],
  skewed: [
    [1, 2],
    [2, 1],
    [3, 7],
    [4, null],
    [10, 9],
    [null, 4],
  ],
  constant: [
    [0.1, 1],
    [0.1, 2],
    [0.1, 4],
  ],
  far: [
    [1e9 + 1, 1],
    [1e9 + 2, 2],
    [1e9 + 3, 4],
    [1e9 + 10, 3],
  ],
  nan: [
    [1, 1],
    [NaN, 2],
    [2, 3],
    [4, 4],
  ],
  'single nan': [[NaN, 1]],
  infinite: [
    [1, 1],
    [Infinity, 2],
    [2, 3],
  ],
}

const pairs = table(
  'pairs',
  { g: 'VARCHAR', x: 'DOUBLE', y: 'DOUBLE' },
  Object.entries(PAIRS).flatMap(([group, rows]) => rows.map(row => [group, ...row])),
)
const sales = table('sales', { g: 'VARCHAR', i: 'INTEGER', p: 'DECIMAL(10,2)', s: 'VARCHAR' }, [
  ['a', 2_000_000_000, 1.5, 'tea'],
  ['a', 7, 1.01, 'tea'],
  ['a', 7, 9.99, 'my cup.'],
  ['b', -3, -0.29, null],
  ['b', -3, 0, '7'],
  ['b', null, null, '7'],
  [null, null, null, null],
])

/** The result of an action as a row. */
function valueOf<Row extends object>(action: (frame: DataFrame<Row>) => Promise<unknown>) {
  return (frame: DataFrame<Row>): Result => ({
    collect: async () => [{ value: await action(frame) }],
    rdd: frame.rdd,
  })
}

const asRow = (python: string): string => `df.sparkSession.range(1).select(F.lit(${python}).alias("value"))`
const inGroup = (group: string): string => `df.where(g == "${group}")`

export const STATISTIC_CASES = [
  // The last digits of higher moments depend on the order of the rows, above all far from zero.
  ...aggregateCases(pairs, [
    ['mean', e => e.x.mean(), 'F.mean(x)'],
    ['variance', e => e.x.variance().round(5), 'F.round(F.variance(x), 5)'],
    ['varPop', e => e.x.varPop().round(5), 'F.round(F.var_pop(x), 5)'],
    ['stddevPop', e => e.x.stddevPop().round(5), 'F.round(F.stddev_pop(x), 5)'],
    ['skewness', e => e.x.skewness().round(5), 'F.round(F.skewness(x), 5)'],
    ['kurtosis', e => e.x.kurtosis().round(5), 'F.round(F.kurtosis(x), 5)'],
    ['corr', e => e.x.corr(e.y).round(5), 'F.round(F.corr(x, y), 5)'],
    ['covarSamp', e => e.x.covarSamp(e.y).round(5), 'F.round(F.covar_samp(x, y), 5)'],
    ['covarPop', e => e.x.covarPop(e.y).round(5), 'F.round(F.covar_pop(x, y), 5)'],
    ['approxPercentile', e => e.x.approxPercentile(0.5), 'F.approx_percentile(x, 0.5)'],
    ['minBy', e => e.x.minBy(e.y), 'F.min_by(x, y)'],
    ['maxBy', e => e.x.maxBy(e.y), 'F.max_by(x, y)'],
    ['countIf', e => e.x.gt(1).countIf(), 'F.count_if(x > 1)'],
  ]),
  ...aggregateCases(sales, [
    ['variance', e => e.p.variance().round(9), 'F.round(F.variance(p), 9)'],
    ['skewness', e => e.i.skewness().round(9), 'F.round(F.skewness(i), 9)'],
    ['kurtosis', e => e.p.kurtosis().round(9), 'F.round(F.kurtosis(p), 9)'],
    ['corr', e => e.p.corr(e.i).round(9), 'F.round(F.corr(p, i), 9)'],
    ['approxPercentile', e => e.p.approxPercentile(0.7), 'F.approx_percentile(p, 0.7)'],
    ['approxCountDistinct', e => e.s.approxCountDistinct(), 'F.approx_count_distinct(s)'],
    ['mode', e => e.s.mode(), 'F.mode(s)'],
  ]),
  ...columnCases(pairs, [
    ['ntile', e => ntile(4).over({ orderBy: e.id }), 'F.ntile(4).over(W.orderBy(id))'],
    [
      'ntile',
      e => ntile(3).over({ partitionBy: e.g, orderBy: e.id }),
      'F.ntile(3).over(W.partitionBy(g).orderBy(id))',
    ],
    [
      'percentRank',
      e => percentRank().over({ partitionBy: e.g, orderBy: e.x }),
      'F.percent_rank().over(W.partitionBy(g).orderBy(x))',
    ],
    ['cumeDist', e => cumeDist().over({ orderBy: e.x }), 'F.cume_dist().over(W.orderBy(x))'],
    [
      'skewness',
      e => e.x.skewness().over({ partitionBy: e.g }).round(5),
      'F.round(F.skewness(x).over(W.partitionBy(g)), 5)',
    ],
  ]),
  ...stepCases('step', pairs, [
    ...['two', 'single', 'constant', 'nan', 'none'].flatMap(group =>
      (['corr', 'cov'] as const).map(
        name =>
          [
            name,
            valueOf((df: ReturnType<typeof pairs.read>) => df.where(e => e.g.eq(group))[name]('x', 'y')),
            asRow(`${inGroup(group)}.${name}("x", "y")`),
          ] as const,
      ),
    ),
    [
      'corr',
      valueOf(df => df.where(e => e.g.eq('skewed')).corr('x', 'y')),
      asRow(`${inGroup('skewed')}.corr("x", "y")`),
      ['corr and cov', 2],
    ],
    [
      'approxQuantile',
      valueOf(df => df.approxQuantile('x', [0, 0.1, 0.25, 0.5, 0.7, 0.9, 1], 0)),
      asRow('df.approxQuantile("x", [0.0, 0.1, 0.25, 0.5, 0.7, 0.9, 1.0], 0)'),
    ],
    [
      'approxQuantile',
      valueOf(df => df.where(e => e.g.eq('single nan')).approxQuantile('x', [0.5], 0)),
      asRow(`${inGroup('single nan')}.approxQuantile("x", [0.5], 0)`),
    ],
    [
      'summary',
      df =>
        df
          .select('x')
          .summary('count', '10%', '50%', '100%')
          .withColumns(e => ({ x: e.x.cast('DOUBLE') })),
      'df.select(x).summary("count", "10%", "50%", "100%").withColumn("x", x.cast("double"))',
    ],
  ]),
  ...stepCases('sorted step', sales, [
    [
      'summary',
      df =>
        df
          .select('i', 'p', 's')
          .summary()
          .mapColumns(['i', 'p', 's'], column => column.tryCast('DOUBLE').round(3)),
      'df.select(i, p, s).summary().select("summary", *[F.round(F.col(c).cast("double"), 3).alias(c) for c in "ips"])',
    ],
  ]),
  ...stepCases('step', sales, [
    [
      'approxQuantile',
      valueOf(df => df.approxQuantile(['i', 'p'], [0.5, 1], 0)),
      asRow('df.approxQuantile(["i", "p"], [0.5, 1.0], 0)'),
    ],
    ...(['s', 'p'] as const).map(
      name =>
        [
          'crosstab',
          (df: ReturnType<typeof sales.read>): Result => ({
            collect: async () => (await df.crosstab(name, 'g')).collect(),
            rdd: df.rdd,
          }),
          `df.crosstab("${name}", "g")`,
          ['crosstab', 2],
        ] as const,
    ),
    ['groupBy', df => df.groupBy('g').count(), 'df.groupBy(g).count()'],
    ['dropNulls', df => df.dropNulls(), 'df.dropna()'],
    ['randomSplit', df => df.randomSplit([0, 1], 7)[1], 'df.randomSplit([0.0, 1.0], 7)[1]'],
    ['sampleBy', df => df.sampleBy('i', { 7: 1, '-3': 0 }, 7), 'df.sampleBy("i", {7: 1.0, -3: 0.0}, 7)'],
  ]),
]
