/** Runs a shell's command with an application's variables, of that version of its password. */
type Client = (script: string, version?: number) => Promise<string>;

/** What a Python expression is for an application, in which `db` is its database; or the name of the error. */
export function askMongodb(client: Client, expression: string, version?: number): Promise<string> {
  return client(
    `python3 - <<'END'
import os, pymongo
url = "mongodb://{MONGODB_USER}:{MONGODB_PASSWORD}@{MONGODB_HOST}:{MONGODB_PORT}/app?directConnection=true"
db = pymongo.MongoClient(url.format(**os.environ)).app
try:
    print(${expression})
except pymongo.errors.OperationFailure as error:
    print(error.details["codeName"])
END`,
    version,
  );
}

/** The answer that an application gets, and in the last line its status. */
export function askElasticsearch(client: Client, request: string, body?: object, version?: number): Promise<string> {
  const [method, path] = request.split(" ") as [string, string];
  const login = "-u $ELASTICSEARCH_USER:$ELASTICSEARCH_PASSWORD";
  const json = body ? `--json '${JSON.stringify(body)}'` : "";
  return client(
    `curl -s -w '\\n%{http_code}' ${login} -X ${method} ${json} "$ELASTICSEARCH_HOST:$ELASTICSEARCH_PORT${path}"`,
    version,
  );
}
