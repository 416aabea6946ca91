// kafkajs, see README.md.

const fs = require('node:fs')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const SESSION_MS = 3300

function client(mechanism, user) {
  const hasCertificate = mechanism === 'certificate'
  const file = (name) => fs.readFileSync(`${process.env[hasCertificate ? 'MTLS_FILES' : 'SASL_FILES']}/${name}`, 'utf8')
  const [username, isWrong] = user.split(':')
  const ca = [file('ca.pem')]
  const login = hasCertificate
    ? { ssl: { ca, cert: file(`${username}.crt`), key: file(`${username}.key`) } }
    : { ssl: { ca }, sasl: { mechanism, username, password: isWrong ? 'wrong' : file(`${username}.password`) } }
  const brokers = [process.env[hasCertificate ? 'MTLS' : 'SASL']]
  // Its default is longer than the session, so it would log in before each request.
  return new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: 10000, reauthenticationThreshold: 1000, ...login })
}

async function using(part, act) {
  try {
    await part.connect()
    return (await act(part)) ?? 'ok'
  } finally {
    await part.disconnect()
  }
}

const producer = (kafka, more) => kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...more })
const send = async (to, topic) => void (await to.send({ topic, messages: [{ value: 'order' }] }))

const actions = {
  write: (kafka, topic) => using(producer(kafka), (to) => send(to, topic)),
  'write-late': (kafka, topic) =>
    using(producer(kafka), async (to) => {
      await send(to, topic)
      await new Promise((resolve) => setTimeout(resolve, SESSION_MS))
      await send(to, topic)
    }),
  read: (kafka, topic, group) => {
    const groupId = group === 'packers-night' ? group : `${group}-js`
    return using(kafka.consumer({ groupId, maxWaitTimeInMs: 50, retry: { restartOnFailure: async () => false } }), async (consumer) => {
      await consumer.subscribe({ topic, fromBeginning: true })
      await new Promise((resolve, reject) => {
        consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error))
        consumer.run({ autoCommit: false, eachMessage: async () => resolve() })
      })
    })
  },
  transact: (kafka, name) =>
    using(producer(kafka, { transactionalId: `${name}-js` }), async (to) => {
      const transaction = await to.transaction()
      await send(transaction, 'orders')
      await transaction.commit()
    }),
  create: (kafka, topic) => using(kafka.admin(), async (admin) => void (await admin.createTopics({ topics: [{ topic }] }))),
  list: (kafka) => using(kafka.admin(), async (admin) => (await admin.listTopics()).sort().join(' ')),
}

async function main() {
  for (const line of fs.readFileSync(`${__dirname}/cases.tsv`, 'utf8').trim().split('\n')) {
    const [title, mechanism, user, action, ...rest] = line.split('\t')
    const describe = (error) => `${error.name}: ${error.message}${error.errors?.map((part) => ` ${part.type}`) ?? ''}`
    console.log(`${title}: ${await actions[action](client(mechanism, user), ...rest).catch(describe)}`)
  }
  process.exit(0)
}

main()
