<?xml version="1.0" encoding="UTF-8"?>
<!-- Builds the two jars together, because seedlog-spring needs seedlog-junit. It is not their parent, so each installs from its file alone. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>seedlog</groupId>
  <artifactId>seedlog-jars</artifactId>
  <version>0.0.0</version>
  <packaging>pom</packaging>
  <modules>
    <module>junit</module>
    <module>spring</module>
  </modules>
</project>
