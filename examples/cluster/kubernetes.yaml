# Twenty shards of a search. The image has sibcheck and your program, and sibcheck.toml in its working directory.
apiVersion: batch/v1
kind: Job
metadata:
  name: sibcheck
spec:
  completionMode: Indexed
  completions: 20  # the same number as in --shard below
  parallelism: 20
  # A shard with a finding exits with 1. Neither retry it nor stop the other shards.
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: fuzz
          image: my-store-with-sibcheck
          command: [sh, -ec]
          # Without exec, the shell would get the SIGTERM of an eviction, and sibcheck would write no report.
          args:
            - |
              results=/shards/$JOB_COMPLETION_INDEX
              mkdir -p $results
              exec sibcheck fuzz --profile sibcheck.toml --for 30m --shard auto/20 \
                --results $results --format json --output $results/report.json
          volumeMounts:
            - name: shards
              mountPath: /shards
          resources:
            requests:
              cpu: 2
            limits:
              cpu: 2
      volumes:
        - name: shards
          persistentVolumeClaim:
            claimName: shards  # empty, with the access mode ReadWriteMany
