# Twenty shards of a search. The image has sibcheck and what your program needs, and the repository has sibcheck.toml.
default:
  image: my-store-with-sibcheck

fuzz:
  stage: test
  parallel: 20
  script:
    - |
      results=shards/$CI_NODE_INDEX
      mkdir -p $results
      sibcheck fuzz --profile sibcheck.toml --for 30m --shard auto --results $results --format json --output $results/report.json
  artifacts:
    when: always
    paths: [shards]

merge:
  stage: .post
  when: always
  script:
    - sibcheck merge shards/*/report.json --results merged --output report.json
  artifacts:
    when: always
    paths: [merged, report.json]
